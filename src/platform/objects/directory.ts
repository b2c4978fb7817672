/**
 * Objects as files below a directory. An object is written to `.incoming`, synced, and then linked
 * to its name, which fails if the name is taken. Each writer empties `.incoming` from time to time.
 * That removes the leftovers of a killed writer, and at worst makes a running one rewrite its file.
 *
 * A directory that disappears counts as unreachable. It is not created again, because it may be a
 * volume that is no longer mounted.
 *
 * Hazard: anyone who can write to the directory must not gain access to this user's other files. So
 * every call works on pinned folders, and follows no link below the directory. A link or a special
 * file in the place of an object counts as an empty object, which no reader accepts. Hard links are
 * harmless, because only new files are written, and deleting removes only a name.
 * @module
 */
import type { Dirent } from "node:fs";
import * as fs from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import { systemRandom } from "../crypto/random.ts";
import { Pinned, typeOf } from "../disk/pinned.ts";
import {
  assertName,
  type CallOptions,
  type ListOptions,
  type ObjectStore,
  objectBytesMax,
  requestTimeoutMs,
  type Space,
  type StoredObject,
  within,
} from "./objects.ts";

const incoming = ".incoming";
const sweepEveryMs = 600_000;
const attemptsMax = 5;
/** Listings ignore folders nested deeper than this. Backup object names have four components. */
const depthMax = 16;
/**
 * The log uses the same four libuv threads, so a hung network file system must not occupy them all.
 * The threads belong to the process, so the limit covers all of its directories together.
 */
const callsAtOnceMax = 2;
const turns = { running: 0, waiting: new Set<() => void>() };

/** The errors of unlink(2) for a missing file and for a directory. */
const notUnlinkable = ["ENOENT", process.platform === "darwin" ? "EPERM" : "EISDIR"];

const codeOf = (error: unknown): string => String((error as NodeJS.ErrnoException | null)?.code);

/** Runs `work`, and returns `otherwise` if it fails with one of `codes`. */
async function unless<T, U>(codes: string[], work: Promise<T>, otherwise: U): Promise<T | U> {
  try {
    return await work;
  } catch (error) {
    if (codes.includes(codeOf(error))) return otherwise;
    throw error;
  }
}

async function syncFolder(path: string): Promise<void> {
  await using folder = await fs.open(path, "r");
  await folder.sync();
}

/** Durably creates the folder and its parents. */
async function makeFolder(path: string): Promise<void> {
  const first = await fs.mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let at = path; at.length >= first.length; at = dirname(at)) await syncFolder(dirname(at));
}

/** Splits a name or a prefix into its folders and the remainder. */
function split(name: string): { folders: string[]; last: string } {
  const parts = name.split("/");
  return { folders: parts.slice(0, -1), last: parts[parts.length - 1] };
}

/** @returns null if it is missing or a regular file. @throws DESTINATION_REFUSED for a link. */
async function folderIn(parent: Pinned, name: string): Promise<Pinned | null> {
  try {
    return await parent.folder(name);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    if (codeOf(error) !== "ENOTDIR") throw error;
  }
  const status = await unless(["ENOENT"], fs.lstat(parent.pathOf(name)), null);
  if (status === null || status.isFile()) return null;
  const path = JSON.stringify(`${parent.name}/${name}`);
  throw new StrongroomError("DESTINATION_REFUSED", `${path} is ${typeOf(status)}: remove it`);
}

/** Pins `root` and the folders below it, until one is missing. `held` releases them. */
async function descend(held: DisposableStack, root: Pinned, names: readonly string[]) {
  const chain = [root];
  for (const name of names) {
    const next = await folderIn(chain[chain.length - 1], name);
    if (next === null) break;
    chain.push(held.use(next));
  }
  return chain;
}

/** The innermost of these folders, or null if it does not exist. */
async function folderAt(held: DisposableStack, root: Pinned | null, names: readonly string[]) {
  return root === null ? null : ((await descend(held, root, names)).at(names.length) ?? null);
}

/** Like `folderAt`, but durably creates any missing folders. */
async function madeFolderAt(held: DisposableStack, root: Pinned, names: readonly string[]) {
  const chain = await descend(held, root, names);
  let folder = chain[chain.length - 1];
  for (const name of names.slice(chain.length - 1)) {
    await unless(["EEXIST"], fs.mkdir(folder.pathOf(name), { mode: 0o700 }), null);
    try {
      await syncFolder(folder.path);
    } catch (error) {
      // Otherwise the next attempt would find the folder, and take its name to be durable.
      await fs.rmdir(folder.pathOf(name)).catch(() => {});
      throw error;
    }
    folder = held.use(await folder.folder(name));
  }
  return folder;
}

async function readObject(entry: Pinned): Promise<Buffer | null> {
  const status = await entry.status();
  if (status.isDirectory()) return null;
  if (!status.isFile()) return Buffer.alloc(0);
  if (status.size > objectBytesMax)
    throw new StrongroomError("DESTINATION_REFUSED", `${entry.name} is too large`);
  // Without O_NONBLOCK, the owner of the file could block the thread with a lease. fcntl(2).
  await using file = await fs.open(entry.path, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  const bytes = Buffer.allocUnsafeSlow(status.size);
  let filled = 0;
  for (let read = -1; read !== 0 && filled < bytes.length; filled += read)
    read = (await file.read(bytes, filled, bytes.length - filled, filled)).bytesRead;
  return bytes.subarray(0, filled);
}

async function* entriesOf(folder: Pinned): AsyncGenerator<Dirent> {
  const opening = fs.opendir(folder.path, { bufferSize: 1024 });
  for await (const entry of await unless(["ENOENT"], opening, []))
    if (!entry.name.startsWith(".")) yield entry;
}

async function holdsFile(parent: Pinned, name: string, depth = 1): Promise<boolean> {
  using folder = depth > depthMax ? null : await folderIn(parent, name);
  if (folder === null) return false;
  for await (const entry of entriesOf(folder))
    if (!entry.isDirectory() || (await holdsFile(folder, entry.name, depth + 1))) return true;
  return false;
}

/** @param path - The prefix of the names in `folder`. It is empty or ends with `/`. */
async function walk(
  folder: Pinned,
  path: string,
  wanted: { prefix: string; after: string; limit: number; progressed: () => void },
  found: StoredObject[],
): Promise<void> {
  const { prefix, after, limit, progressed } = wanted;
  const folders: string[] = [];
  let files: string[] = [];
  // A folder may hold a million records. A few extra names are kept to make up for files that
  // disappear.
  const keptMax = limit + 1000;
  let last: string | null = null;
  for await (const entry of entriesOf(folder)) {
    progressed();
    const name = `${path}${entry.name}${entry.isDirectory() ? "/" : ""}`;
    if (!name.startsWith(prefix)) continue;
    if (name.endsWith("/") && (name > after || after.startsWith(name))) folders.push(name);
    else if (name > after && (last === null || name < last)) files.push(name);
    if (files.length <= 2 * keptMax) continue;
    files = files.sort().slice(0, keptMax);
    last = files[keptMax - 1];
  }
  for (const name of [...folders, ...files.sort().slice(0, keptMax)].sort()) {
    if (found.length >= limit) return;
    progressed();
    if (!name.endsWith("/")) {
      const status = await unless(["ENOENT"], fs.lstat(folder.pathOf(split(name).last)), null);
      if (status !== null) found.push({ name, bytes: status.isFile() ? status.size : 0 });
    } else if (split(name).folders.length <= depthMax) {
      using inner = await folderIn(folder, name.slice(path.length, -1));
      if (inner !== null) await walk(inner, name, wanted, found);
    }
  }
}

/** The context of one call. `held` releases its folders. */
interface Call {
  /** Null if the directory has never existed. */
  readonly root: Pinned | null;
  readonly held: DisposableStack;
  readonly signal: AbortSignal;
  /** Extends the timeout. */
  readonly progressed: () => void;
}

export class DirectoryObjects implements ObjectStore {
  /** The absolute path. */
  readonly url: string;
  /** The directory to which the path first resolved. Null until the directory exists. */
  #first: { readonly realPath: string; readonly dev: number } | null = null;
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(path: string) {
    this.url = path;
  }

  create(name: string, bytes: Uint8Array, options?: CallOptions): Promise<"created" | "exists"> {
    assertName(name);
    return this.#call(requestTimeoutMs(bytes.length), options, async (call) => {
      await this.#sweep(call);
      if (call.root === null) await makeFolder(this.url);
      let { root } = call;
      for (let attempt = 1; ; attempt++) {
        try {
          root ??= call.held.use(await this.#pinRoot());
          return await this.#create({ ...call, root }, name, bytes);
        } catch (error) {
          // Another process has removed the temporary file, or the empty folder.
          if (codeOf(error) !== "ENOENT" || attempt === attemptsMax) throw error;
          root = null;
        }
      }
    });
  }

  get(name: string, options?: CallOptions): Promise<Buffer | null> {
    assertName(name);
    const { folders, last } = split(name);
    return this.#call(requestTimeoutMs(8 << 20), options, async ({ root, held }) => {
      const folder = await folderAt(held, root, folders);
      using entry = folder === null ? null : await unless(["ENOENT"], folder.entry(last), null);
      if (entry !== null) return await readObject(entry);
      // The whole directory may have disappeared since the call began.
      held.use(await this.#findRoot());
      return null;
    });
  }

  list(prefix: string, options: ListOptions = {}): Promise<StoredObject[]> {
    const { after = "", limit = Number.POSITIVE_INFINITY } = options;
    const path = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    return this.#call(requestTimeoutMs(), options, async (call) => {
      const progressed = (): void => {
        call.progressed();
        options.progressed?.();
      };
      const found: StoredObject[] = [];
      const folder = await folderAt(call.held, call.root, split(prefix).folders);
      if (folder !== null) await walk(folder, path, { prefix, after, limit, progressed }, found);
      return found;
    });
  }

  folders(prefix: string, options?: CallOptions): Promise<string[]> {
    return this.#call(requestTimeoutMs(), options, async ({ root, held }) => {
      const folder = await folderAt(held, root, split(prefix).folders);
      if (folder === null) return [];
      const names: string[] = [];
      // Links are included in the listing, so that a caller that needs this folder finds out why it
      // is refused.
      for await (const entry of entriesOf(folder))
        if (entry.isDirectory() ? await holdsFile(folder, entry.name) : entry.isSymbolicLink())
          names.push(entry.name);
      return names.sort();
    });
  }

  delete(name: string, options?: CallOptions): Promise<void> {
    assertName(name);
    const { folders, last } = split(name);
    return this.#call(requestTimeoutMs(), options, async (call) => {
      if (call.root === null) return;
      await this.#sweep(call);
      const chain = await descend(call.held, call.root, folders);
      let depth = chain.length - 1;
      if (depth === folders.length)
        await unless(["ENOENT"], fs.unlink(chain[depth].pathOf(last)), null);
      for (; depth > 0; depth--) {
        const removal = fs.rmdir(chain[depth - 1].pathOf(folders[depth - 1]));
        const stays = ["ENOTEMPTY", "EEXIST", "EBUSY"];
        if ((await unless(stays, unless(["ENOENT"], removal, null), "stays")) === "stays") break;
      }
      await unless(["ENOENT"], syncFolder(chain[depth].path), null);
    });
  }

  oldVersions(_prefix: string, options?: CallOptions): Promise<StoredObject[]> {
    return this.#call(requestTimeoutMs(), options, async () => []);
  }

  space(directory: string, options?: CallOptions): Promise<Space> {
    return this.#call(requestTimeoutMs(), options, async () => {
      let path = this.url;
      while ((await unless(["ENOENT"], fs.stat(path), null)) === null) path = dirname(path);
      const { bavail, blocks, bsize } = await fs.statfs(path);
      const other = await unless(["ENOENT"], fs.stat(directory), null);
      const sameVolume = (await fs.stat(path)).dev === other?.dev;
      return { freeBytes: bavail * bsize, volumeBytes: blocks * bsize, sameVolume };
    });
  }

  close(): void {}

  async #create({ root, held, signal }: Call & { root: Pinned }, name: string, bytes: Uint8Array) {
    const { folders, last } = split(name);
    const staging = await this.#incoming(held, root);
    const temporary = staging.pathOf(systemRandom.public(12).toString("hex"));
    try {
      {
        await using file = await fs.open(temporary, "wx", 0o600);
        for (let at = 0; at < bytes.length; ) at += (await file.write(bytes, at)).bytesWritten;
        await file.datasync();
      }
      const folder = await madeFolderAt(held, root, folders);
      // After a timeout, the caller may have changed the bytes.
      signal.throwIfAborted();
      // link(2) does not follow a symbolic link at either end.
      const linked = fs.link(temporary, folder.pathOf(last)).then(() => "created" as const);
      const outcome = await unless(["EEXIST"], linked, "exists" as const);
      // The writer of an existing name may have died before it made the name durable.
      await syncFolder(folder.path);
      return outcome;
    } finally {
      await fs.unlink(temporary).catch(() => {});
    }
  }

  /** Any non-directory with this folder's name is replaced, because it cannot contain an object. */
  async #incoming(held: DisposableStack, root: Pinned): Promise<Pinned> {
    const found = await unless(["ENOENT", "ENOTDIR"], root.folder(incoming), null);
    if (found !== null) return held.use(found);
    await unless(notUnlinkable, fs.unlink(root.pathOf(incoming)), null);
    return madeFolderAt(held, root, [incoming]);
  }

  async #sweep({ root }: Call): Promise<void> {
    if (performance.now() - this.#sweptMs < sweepEveryMs) return;
    this.#sweptMs = performance.now();
    using folder = root && (await unless(["ENOENT", "ENOTDIR"], root.folder(incoming), null));
    if (folder === null) return;
    for await (const { name } of entriesOf(folder))
      await unless(notUnlinkable, fs.unlink(folder.pathOf(name)), null);
  }

  /** The operator's path may contain links, but must keep resolving to the same directory. */
  async #pinRoot(): Promise<Pinned> {
    using held = new DisposableStack();
    const root = held.use(await Pinned.root(this.url));
    const realPath = root.realPath();
    const { dev } = await root.status();
    this.#first ??= { realPath, dev };
    if (realPath !== this.#first.realPath)
      throw this.#gone("now resolves to a different directory");
    // An unmounted volume leaves its empty mount point behind. It may come back as a different
    // device.
    if (dev !== this.#first.dev && (await fs.readdir(root.path)).length === 0)
      throw this.#gone("is no longer mounted; restart after changing the volume");
    held.move();
    return root;
  }

  #gone(how: string): StrongroomError {
    return new StrongroomError("DESTINATION_UNREACHABLE", `${this.url} ${how}`);
  }

  async #findRoot(): Promise<Pinned | null> {
    const wasSeen = this.#first !== null;
    try {
      return await this.#pinRoot();
    } catch (error) {
      if (codeOf(error) === "ENOTDIR")
        throw new StrongroomError("DESTINATION_REFUSED", `${this.url} is not a directory`);
      if (codeOf(error) !== "ENOENT") throw error;
      if (!wasSeen) return null;
      throw this.#gone("has disappeared");
    }
  }

  #call<T>(
    ms: number,
    options: CallOptions | undefined,
    work: (call: Call) => Promise<T>,
  ): Promise<T> {
    return within({ ...options, url: this.url, ms }, async (signal, progressed) => {
      using _turn = await takeTurn(signal);
      try {
        using held = new DisposableStack();
        return await work({ root: held.use(await this.#findRoot()), held, signal, progressed });
      } catch (error) {
        throw failureOf(error, this.url);
      }
    });
  }
}

/** Resolves when a call may run. Never resolves if the caller aborts first. */
async function takeTurn(signal: AbortSignal): Promise<Disposable> {
  const { waiting } = turns;
  if (turns.running < callsAtOnceMax) turns.running++;
  else
    await new Promise<void>((begin) => {
      waiting.add(begin);
      signal.addEventListener("abort", () => waiting.delete(begin));
    });
  return {
    [Symbol.dispose]() {
      const [next] = waiting;
      if (waiting.delete(next)) next();
      else turns.running--;
    },
  };
}

export interface Place {
  /** The path with symbolic links resolved. */
  readonly path: string;
  /** Undefined if unknown. */
  readonly device: number | undefined;
}

/**
 * Finds out where a directory is, without blocking the thread. A path that does not exist yet is on
 * the file system of its nearest existing ancestor.
 * @returns the path as given if it is unreadable, or does not respond within `ms`. The first call
 *   to the store reports that problem.
 */
export function locateDirectory(given: string, ms: number): Promise<Place> {
  const locate = async (path: string): Promise<Place> => {
    const real = await unless(["ENOENT", "ENOTDIR"], fs.realpath(path), null);
    if (real !== null) return { path: real, device: (await fs.stat(real)).dev };
    const parent = await locate(dirname(path));
    return { ...parent, path: join(parent.path, basename(path)) };
  };
  const url = resolve(given);
  return within({ url, ms }, async (signal) => {
    using _turn = await takeTurn(signal);
    return await locate(url);
  }).catch(() => ({ path: url, device: undefined }));
}

/**
 * True if the path is a file, or a directory with an entry whose name has this prefix. It waits as
 * long as the file system does, but leaves threads for the log.
 * @throws the file system's error, unless the path does not exist.
 */
export async function holdsFiles(path: string, prefix: string, signal: AbortSignal) {
  using _turn = await takeTurn(signal);
  const status = await unless(["ENOENT", "ENOTDIR"], fs.stat(path), null);
  if (status?.isDirectory() !== true) return status !== null;
  const names = await unless(["ENOENT"], fs.readdir(path), []);
  return names.some((name) => name.startsWith(prefix));
}

function failureOf(error: unknown, root: string): unknown {
  const { code, path, syscall } = Object(error) as NodeJS.ErrnoException;
  if (syscall === undefined || code === undefined) return error;
  const place = path === undefined || path.startsWith("/proc/self/") ? root : path;
  const failure = (kind: "FULL" | "UNSUITABLE" | "REFUSED" | "UNREACHABLE") =>
    new StrongroomError(`DESTINATION_${kind}`, `${syscall} ${place}: ${code}`, { cause: error });
  if (["ENOSPC", "EDQUOT"].includes(code)) return failure("FULL");
  if (syscall === "link" && ["EPERM", "ENOTSUP", "ENOSYS", "EXDEV"].includes(code))
    return failure("UNSUITABLE");
  const refused = ["EACCES", "EPERM", "EROFS", "ENOTDIR", "EEXIST", "EISDIR", "ELOOP"];
  return failure(refused.includes(code) ? "REFUSED" : "UNREACHABLE");
}
