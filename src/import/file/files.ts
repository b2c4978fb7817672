/**
 * Finds and opens the source files: an RDB file, an append-only file, or the files listed in the
 * manifest of an append-only directory (aof.c in Redis 7.0). Hazard: a running server may extend or
 * replace them, so they are kept open and read only up to their current size. The source is not
 * trusted, because a link in it could pull another of this user's files into the target.
 * @module
 */
import { constants, readdirSync, type Stats } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { basename, dirname, resolve } from "node:path";
import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { StrongroomError } from "../../base/errors.ts";
import { Pinned, typeOf } from "../../platform/disk/pinned.ts";
import { corrupted, type ReadPart } from "../rdb/input.ts";

const partBytes = 256 * 1024;
/** RFC 1952, section 2.3.1. */
const gzipMagic = Buffer.of(0x1f, 0x8b);
const manifestBytesMax = 1 << 20;

export interface SourceFile {
  readonly handle: FileHandle;
  /** The size of the content. Positions also refer to the content, not to compressed bytes. */
  readonly size: number;
  /** The size of a gzip file on disk. Null if the file is not compressed. */
  readonly gzipSize: number | null;
  readonly changedMs: number;
  /** True if its name or a manifest identifies it as an append-only file. */
  readonly isLog: boolean;
}

async function reading<Result>(path: string, work: () => Result | Promise<Result>) {
  try {
    return await work();
  } catch (cause) {
    if (cause instanceof StrongroomError) throw cause;
    const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
    throw new StrongroomError("IMPORT_SOURCE_FAILED", `${path}: ${code}`, { cause });
  }
}

/** Reads the file's content starting at `position`. */
export function partsOf({ handle, size, gzipSize }: SourceFile, position: number): ReadPart {
  if (gzipSize === null) return storedParts(handle, size, position);
  return gunzipped(storedParts(handle, gzipSize, 0), position);
}

/** Decompresses in memory, because a temporary file would leave plaintext on the disk. */
function gunzipped(next: ReadPart, position: number): ReadPart {
  async function* compressed(): AsyncGenerator<Buffer> {
    for (let part = await next(); part !== null; part = await next()) yield part;
  }
  // An error also destroys the last stream, whose reader then gets it.
  const content = pipeline(
    Readable.from(compressed()),
    createGunzip({ chunkSize: partBytes }),
    () => {},
  );
  const parts: AsyncIterator<Buffer> = content[Symbol.asyncIterator]();
  let skipped = position;
  return async () => {
    for (;;) {
      const { done, value } = await parts.next().catch((error: Error) => {
        throw error instanceof StrongroomError ? error : corrupted("the gzip data is invalid");
      });
      if (done) return null;
      const rest = value.subarray(skipped);
      skipped = Math.max(0, skipped - value.length);
      if (rest.length > 0) return rest;
    }
  };
}

/** The sizes of a file. A gzip file is read once, which also verifies its checksum. */
async function measure(handle: FileHandle, size: number) {
  const { buffer } = await handle.read(Buffer.alloc(gzipMagic.length), 0, gzipMagic.length, 0);
  if (!buffer.equals(gzipMagic)) return { size, gzipSize: null };
  const next = gunzipped(storedParts(handle, size, 0), 0);
  let contentSize = 0;
  for (let part = await next(); part !== null; part = await next()) contentSize += part.length;
  return { size: contentSize, gzipSize: size };
}

function storedParts(handle: FileHandle, size: number, position: number): ReadPart {
  let at = position;
  return async () => {
    const buffer = Buffer.allocUnsafe(Math.min(partBytes, size - at));
    if (buffer.length === 0) return null;
    const { bytesRead } = await reading("the file", () =>
      handle.read(buffer, 0, buffer.length, at),
    );
    if (bytesRead === 0) throw corrupted("the file was truncated");
    at += bytesRead;
    return buffer.subarray(0, bytesRead);
  };
}

/** A name that contains spaces or other special bytes is quoted. */
function unquoted(word: string): string {
  if (!word.startsWith('"')) return word;
  const text = word
    .slice(1, -1)
    .replace(/\\(?:x(\w\w)|(.))/g, (_, hex, plain) =>
      hex === undefined ? plain : String.fromCharCode(Number.parseInt(hex, 16)),
    );
  return Buffer.from(text, "latin1").toString();
}

/** Each line is `file NAME seq NUMBER type b|i|h`: the base, an increment, or an obsolete file. */
function namesIn(manifest: string): string[] {
  const rows = manifest
    .split("\n")
    .filter((line) => line.trim() !== "" && !line.startsWith("#"))
    .map((line) => {
      const words = line.match(/"(?:\\.|[^"\\])*"|\S+/g) ?? [];
      const field = (name: string) => words.find((_, n) => n % 2 === 1 && words[n - 1] === name);
      const name = unquoted(field("file") ?? "");
      const type = field("type") ?? "";
      if (name === "" || name === ".." || name !== basename(name) || !/^[bih]$/.test(type))
        throw corrupted("a line of the manifest is invalid");
      return { name, type };
    });
  const [bases, increments] = ["b", "i"].map((kind) => rows.filter(({ type }) => type === kind));
  if (bases.length > 1 || bases.length + increments.length === 0)
    throw corrupted("the manifest lists no files, or more than one base file");
  return [...bases, ...increments].map(({ name }) => name);
}

const failed = (detail: string) => new StrongroomError("IMPORT_SOURCE_FAILED", detail);

/** A file in a pinned directory. */
interface Place {
  readonly folder: Pinned;
  readonly name: string;
}

/**
 * Hard links are the usual way to copy append-only files. They are suspect only if someone other
 * than the file's owner, this user or root could have created them.
 */
function mayBePlanted(file: Stats, folder: Stats): boolean {
  const isTrusted = [0, file.uid, process.geteuid?.()].includes(folder.uid);
  return file.nlink > 1 && (!isTrusted || (folder.mode & constants.S_IWOTH) !== 0);
}

function openFile({ folder, name }: Place, isLog: boolean): Promise<SourceFile> {
  const path = `${folder.name}/${name.replace(/\p{Cc}/gu, "?")}`;
  return reading(path, async () => {
    using entry = folder.entrySync(name);
    const status = entry.statusSync();
    if (!status.isFile()) throw failed(`${path} is not a regular file, but ${typeOf(status)}`);
    if (mayBePlanted(status, folder.statusSync()))
      throw failed(`${path} is a hard link in a directory that another user can write to: copy it`);
    const handle = await open(entry.path, "r");
    return { handle, size: status.size, gzipSize: null, changedMs: status.mtimeMs, isLog };
  });
}

/** The path itself, or its manifest if the path is a directory. `held` releases the directories. */
function fileAt(held: DisposableStack, place: Place, mayDescend = true): Place {
  const folder = held.use(place.folder.entrySync(place.name));
  if (!folder.statusSync().isDirectory()) return place;
  const names = readdirSync(folder.path);
  const found = names.filter((name) => name.endsWith(".manifest") && !name.startsWith("temp-"));
  if (found.length === 1) return { folder, name: found[0] };
  if (found.length === 0 && mayDescend && names.includes("appendonlydir"))
    return fileAt(held, { folder, name: "appendonlydir" }, false);
  const problem = found.length === 0 ? "no append-only manifest found" : "several manifests";
  const advice = "specify a manifest, an append-only file or an RDB file";
  throw failed(`${folder.name} has ${problem}: ${advice}`);
}

async function readManifest(place: Place): Promise<string[]> {
  const { handle, size } = await openFile(place, false);
  await using _ = handle;
  if (size > manifestBytesMax) throw corrupted("the manifest is too long");
  const { buffer, bytesRead } = await handle.read(Buffer.alloc(size), 0, size, 0);
  return namesIn(buffer.toString("latin1", 0, bytesRead));
}

/** Appends the files to `files` in order. The caller must close them, even after a failure. */
async function openAll(given: string, files: SourceFile[]): Promise<void> {
  using held = new DisposableStack();
  const path = resolve(given);
  const parent = held.use(Pinned.rootSync(dirname(path)));
  const place = fileAt(held, { folder: parent, name: basename(path) || "." });
  if (!place.name.endsWith(".manifest"))
    files.push(await openFile(place, /\.aof(\.gz)?$/.test(place.name)));
  else
    for (const name of await readManifest(place))
      files.push(await openFile({ folder: place.folder, name }, true));
  for (const [n, file] of files.entries())
    files[n] = { ...file, ...(await measure(file.handle, file.size)) };
}

/** Runs `work` with the files in order. @throws IMPORT_SOURCE_FAILED, IMPORT_DATA_DAMAGED. */
export async function withFiles<Result>(
  path: string,
  work: (files: readonly SourceFile[]) => Promise<Result>,
): Promise<Result> {
  const files: SourceFile[] = [];
  try {
    await reading(path, () => openAll(path, files));
    return await work(files);
  } finally {
    await Promise.all(files.map(({ handle }) => handle.close()));
  }
}
