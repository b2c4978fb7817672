/**
 * The blocking calls behind a backup in a directory, which a volume thread runs. An object is
 * written to `.incoming`, synced, and then linked to its name, which fails if the name is taken.
 * Each writer empties `.incoming` from time to time. That removes the leftovers of a killed writer,
 * and at worst makes a running one rewrite its file.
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
import * as fs from "node:fs";
import { dirname } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import { Pinned, typeOf } from "../disk/pinned.ts";
import type { CallControl } from "./control.ts";
import { codeOf, openFile, removeQuietly, syncFolder, unless, writeNew } from "./file-calls.ts";

const incoming = ".incoming";
const attemptsMax = 5;
/** Listings ignore folders nested deeper than this. Backup object names have four components. */
const depthMax = 16;

/** The errors of unlink(2) for a missing file and for a directory. */
const notUnlinkable = ["ENOENT", process.platform === "darwin" ? "EPERM" : "EISDIR"];

export interface Directory {
  /** The absolute path. */
  readonly url: string;
  /** The directory to which the path first resolved. Null until the directory exists. */
  readonly first: { readonly realPath: string; readonly dev: number } | null;
  /** True if this call empties `.incoming`. */
  readonly sweeps: boolean;
}

/** The context of one call, which releases its folders when it is disposed. */
class Visit implements Disposable {
  readonly held = new DisposableStack();
  readonly url: string;
  first: Directory["first"];

  constructor({ url, first }: Directory) {
    this.url = url;
    this.first = first;
  }

  /** The operator's path may contain links, but must keep resolving to the same directory. */
  pinRoot(): Pinned {
    const root = this.held.use(Pinned.rootSync(this.url));
    const realPath = root.realPath();
    const { dev } = root.statusSync();
    this.first ??= { realPath, dev };
    if (realPath !== this.first.realPath) throw this.gone("now resolves to a different directory");
    // An unmounted volume leaves its empty mount point behind. It may come back as a different
    // device.
    if (dev !== this.first.dev && fs.readdirSync(root.path).length === 0)
      throw this.gone("is no longer mounted; restart after changing the volume");
    return root;
  }

  /** @returns null if the directory has never existed. */
  findRoot(): Pinned | null {
    const wasSeen = this.first !== null;
    try {
      return this.pinRoot();
    } catch (error) {
      if (codeOf(error) === "ENOTDIR")
        throw new StrongroomError("DESTINATION_REFUSED", `${this.url} is not a directory`);
      if (codeOf(error) !== "ENOENT") throw error;
      if (!wasSeen) return null;
      throw this.gone("has disappeared");
    }
  }

  private gone(how: string): StrongroomError {
    return new StrongroomError("DESTINATION_UNREACHABLE", `${this.url} ${how}`);
  }

  /** Pins `root` and the folders below it, until one is missing. */
  descend(root: Pinned, names: readonly string[]): Pinned[] {
    const chain = [root];
    for (const name of names) {
      const next = folderIn(chain[chain.length - 1], name);
      if (next === null) break;
      chain.push(this.held.use(next));
    }
    return chain;
  }

  /** The innermost of these folders, or null if it does not exist. */
  folderAt(names: readonly string[]): Pinned | null {
    const root = this.findRoot();
    return root === null ? null : (this.descend(root, names).at(names.length) ?? null);
  }

  /** Like `folderAt`, but durably creates any missing folders. */
  madeFolderAt(root: Pinned, names: readonly string[]): Pinned {
    const chain = this.descend(root, names);
    let folder = chain[chain.length - 1];
    for (const name of names.slice(chain.length - 1)) {
      const path = folder.pathOf(name);
      unless(["EEXIST"], () => fs.mkdirSync(path, { mode: 0o700 }), null);
      try {
        syncFolder(folder.path);
      } catch (error) {
        // Otherwise the next attempt would find the folder, and take its name to be durable.
        try {
          fs.rmdirSync(path);
        } catch {}
        throw error;
      }
      folder = this.held.use(folder.folderSync(name));
    }
    return folder;
  }

  /** Any non-directory with this folder's name is replaced, because it cannot contain an object. */
  staging(root: Pinned): Pinned {
    const found = unless(["ENOENT", "ENOTDIR"], () => root.folderSync(incoming), null);
    if (found !== null) return this.held.use(found);
    unless(notUnlinkable, () => fs.unlinkSync(root.pathOf(incoming)), null);
    return this.madeFolderAt(root, [incoming]);
  }

  [Symbol.dispose](): void {
    this.held.dispose();
  }
}

/** Durably creates the folder and its parents. */
function makeFolder(path: string): void {
  const first = fs.mkdirSync(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let at = path; at.length >= first.length; at = dirname(at)) syncFolder(dirname(at));
}

/** Splits a name or a prefix into its folders and the remainder. */
function split(name: string): { folders: string[]; last: string } {
  const parts = name.split("/");
  return { folders: parts.slice(0, -1), last: parts[parts.length - 1] };
}

/** @returns null if it is missing or a regular file. @throws DESTINATION_REFUSED for a link. */
function folderIn(parent: Pinned, name: string): Pinned | null {
  try {
    return parent.folderSync(name);
  } catch (error) {
    if (codeOf(error) === "ENOENT") return null;
    if (codeOf(error) !== "ENOTDIR") throw error;
  }
  const status = unless(["ENOENT"], () => fs.lstatSync(parent.pathOf(name)), null);
  if (status === null || status.isFile()) return null;
  const path = JSON.stringify(`${parent.name}/${name}`);
  throw new StrongroomError("DESTINATION_REFUSED", `${path} is ${typeOf(status)}: remove it`);
}

function readObject(control: CallControl, entry: Pinned, bytesMax: number): Uint8Array | null {
  const status = entry.statusSync();
  if (status.isDirectory()) return null;
  if (!status.isFile()) return new Uint8Array(0);
  if (status.size > bytesMax)
    throw new StrongroomError("DESTINATION_REFUSED", `${entry.name} is too large`);
  // Without O_NONBLOCK, the owner of the file could block the thread with a lease. fcntl(2).
  using file = openFile(entry.path, fs.constants.O_RDONLY | fs.constants.O_NONBLOCK);
  const bytes = Buffer.allocUnsafeSlow(status.size);
  let filled = 0;
  for (let read = -1; read !== 0 && filled < bytes.length; filled += read) {
    read = fs.readSync(file.fd, bytes, filled, Math.min(bytes.length - filled, 1 << 20), filled);
    control.progressed();
  }
  return bytes.subarray(0, filled);
}

function* entriesOf(control: CallControl, folder: Pinned): Generator<fs.Dirent> {
  const open = unless(["ENOENT"], () => fs.opendirSync(folder.path, { bufferSize: 1024 }), null);
  if (open === null) return;
  try {
    for (let entry = open.readSync(); entry !== null; entry = open.readSync()) {
      control.requireWanted();
      control.progressed();
      if (!entry.name.startsWith(".")) yield entry;
    }
  } finally {
    open.closeSync();
  }
}

function holdsFile(control: CallControl, parent: Pinned, name: string, depth = 1): boolean {
  using folder = depth > depthMax ? null : folderIn(parent, name);
  if (folder === null) return false;
  for (const entry of entriesOf(control, folder))
    if (!entry.isDirectory() || holdsFile(control, folder, entry.name, depth + 1)) return true;
  return false;
}

interface Wanted {
  readonly prefix: string;
  readonly after: string;
  readonly limit: number;
}

type Found = { name: string; bytes: number }[];

/** @param path - The prefix of the names in `folder`. It is empty or ends with `/`. */
function walk(control: CallControl, folder: Pinned, path: string, wanted: Wanted, found: Found) {
  const { prefix, after, limit } = wanted;
  const folders: string[] = [];
  let files: string[] = [];
  // A folder may hold a million records. A few extra names are kept to make up for files that
  // disappear.
  const keptMax = limit + 1000;
  let last: string | null = null;
  for (const entry of entriesOf(control, folder)) {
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
    control.requireWanted();
    control.progressed();
    if (!name.endsWith("/")) {
      const status = unless(["ENOENT"], () => fs.lstatSync(folder.pathOf(split(name).last)), null);
      if (status !== null) found.push({ name, bytes: status.isFile() ? status.size : 0 });
    } else if (split(name).folders.length <= depthMax) {
      using inner = folderIn(folder, name.slice(path.length, -1));
      if (inner !== null) walk(control, inner, name, wanted, found);
    }
  }
}

function sweep(control: CallControl, root: Pinned): void {
  using folder = unless(["ENOENT", "ENOTDIR"], () => root.folderSync(incoming), null);
  if (folder === null) return;
  for (const { name } of entriesOf(control, folder))
    unless(notUnlinkable, () => fs.unlinkSync(folder.pathOf(name)), null);
}

/** @param names - The object's name, and an unused one for its temporary file. */
export function createObject(
  control: CallControl,
  directory: Directory,
  names: { readonly name: string; readonly temporary: string },
  bytes: Uint8Array,
) {
  using visit = new Visit(directory);
  const { folders, last } = split(names.name);
  const create = (root: Pinned): "created" | "exists" => {
    const temporary = visit.staging(root).pathOf(names.temporary);
    try {
      writeNew(control, temporary, bytes);
      const folder = visit.madeFolderAt(root, folders);
      control.requireWanted();
      // link(2) does not follow a symbolic link at either end.
      const link = () => fs.linkSync(temporary, folder.pathOf(last));
      const outcome = unless(["EEXIST"], link, "exists" as const) ?? "created";
      // The writer of an existing name may have died before it made the name durable.
      syncFolder(folder.path);
      return outcome;
    } finally {
      removeQuietly(temporary);
    }
  };
  let root = visit.findRoot();
  if (root === null) makeFolder(directory.url);
  else if (directory.sweeps) sweep(control, root);
  for (let attempt = 1; ; attempt++) {
    try {
      return { outcome: create(root ?? visit.pinRoot()), first: visit.first };
    } catch (error) {
      // Another process has removed the temporary file, or the empty folder.
      if (codeOf(error) !== "ENOENT" || attempt === attemptsMax) throw error;
      root = null;
    }
  }
}

export function getObject(control: CallControl, at: Directory, name: string, bytesMax: number) {
  using visit = new Visit(at);
  const { folders, last } = split(name);
  const folder = visit.folderAt(folders);
  using entry = folder && unless(["ENOENT"], () => folder.entrySync(last), null);
  // The whole directory may have disappeared since the call began.
  if (entry === null) visit.findRoot();
  return { bytes: entry && readObject(control, entry, bytesMax), first: visit.first };
}

export function listObjects(control: CallControl, directory: Directory, wanted: Wanted) {
  using visit = new Visit(directory);
  const { prefix } = wanted;
  const found: Found = [];
  const folder = visit.folderAt(split(prefix).folders);
  const path = prefix.slice(0, prefix.lastIndexOf("/") + 1);
  if (folder !== null) walk(control, folder, path, wanted, found);
  return { found, first: visit.first };
}

export function listFolders(control: CallControl, directory: Directory, prefix: string) {
  using visit = new Visit(directory);
  const folder = visit.folderAt(split(prefix).folders);
  const names: string[] = [];
  // Links are included in the listing, so that a caller that needs this folder finds out why it is
  // refused.
  if (folder !== null)
    for (const entry of entriesOf(control, folder))
      if (entry.isDirectory() ? holdsFile(control, folder, entry.name) : entry.isSymbolicLink())
        names.push(entry.name);
  return { names: names.sort(), first: visit.first };
}

export function deleteObject(control: CallControl, directory: Directory, name: string) {
  using visit = new Visit(directory);
  const { folders, last } = split(name);
  const root = visit.findRoot();
  if (root === null) return { first: visit.first };
  if (directory.sweeps) sweep(control, root);
  const chain = visit.descend(root, folders);
  let depth = chain.length - 1;
  control.requireWanted();
  if (depth === folders.length)
    unless(["ENOENT"], () => fs.unlinkSync(chain[depth].pathOf(last)), null);
  for (; depth > 0; depth--) {
    const path = chain[depth - 1].pathOf(folders[depth - 1]);
    const remove = () => unless(["ENOENT"], () => fs.rmdirSync(path), null);
    if (unless(["ENOTEMPTY", "EEXIST", "EBUSY"], remove, "stays") === "stays") break;
  }
  unless(["ENOENT"], () => syncFolder(chain[depth].path), null);
  return { first: visit.first };
}

/** @param other - The directory with which the volume is compared. */
export function objectSpace(_control: CallControl, directory: Directory, other: string) {
  using visit = new Visit(directory);
  visit.findRoot();
  const statusOf = (path: string) => unless(["ENOENT"], () => fs.statSync(path), null);
  let path = directory.url;
  while (statusOf(path) === null) path = dirname(path);
  const { bavail, blocks, bsize } = fs.statfsSync(path);
  const sameVolume = fs.statSync(path).dev === statusOf(other)?.dev;
  const space = { freeBytes: bavail * bsize, volumeBytes: blocks * bsize, sameVolume };
  return { space, first: visit.first };
}
