/**
 * Sends this node's data to another node, as a snapshot: a copy of the store's files. The files
 * contain exactly the state after one log entry, encrypted under keys that every node of the group
 * holds. Hard links preserve the files while the node continues to write and compact. The sender
 * verifies the segments (data files) and the manifest that lists them as it sends them. The
 * receiver verifies the hint files, which only summarize the segments, and rebuilds any that are
 * corrupted.
 * @module
 */
import { ByteWriter } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { Disk } from "../../../base/ports.ts";
import { isDiskFull } from "../../../formats/files/batch-file.ts";
import { pathError } from "../../../platform/disk/path-errors.ts";
import { folders } from "../../../replica/files/data-directory.ts";
import type { HeldFiles, SnapshotNeed } from "../../../replica/peers/peer-network.ts";
import type { Replica } from "../../../replica/replica.ts";
import { manifestName, parseName } from "../../../storage/store/segments/format/file-names.ts";
import {
  isCorruption,
  verificationError,
} from "../../../storage/store/segments/worker/read-errors.ts";
import { chunkTextBytes, encodeHeader, SnapshotChunks, snapshotSaltBytes } from "./chunks.ts";
import { emptyFolder, fingerprintOf } from "./files.ts";

let streams = 0;

type Wishes = Pick<SnapshotNeed, "acceptsCorruption">;

/** A store file that is being sent to another node. It is read once, from start to end. */
interface SentFile {
  readonly length: number;
  /** Prefetches the next bytes asynchronously, so that `read` does not block on the disk. */
  load?(bytes: number): Promise<unknown>;
  read(target: Buffer): void;
  close(): void;
}

/**
 * Yields a copy of this node's store for another node: a header, and then the encrypted chunks.
 * @throws STORE_DAMAGED if this node's store is corrupted, unless the receiver accepts that. If the
 *   corruption is known in advance, nothing is sent, so the receiver keeps its own store.
 * @throws STORE_DISK_FULL, STORE_READ_FAILED, DATA_DIR_UNUSABLE.
 */
export async function* sendSnapshot(
  replica: Replica,
  secret: Uint8Array,
  held: HeldFiles,
  wishes: Wishes = {},
): AsyncGenerator<Buffer> {
  const { disk, options, primitives, random, keeper } = replica.node;
  const { store, place } = replica;
  const parent = `${options.dataDir}/${folders.snapshot}`;
  const directory = `${parent}/${++streams}`;
  const [finding] = wishes.acceptsCorruption === true ? [] : replica.scrubber.findings;
  if (finding !== undefined) throw new StrongroomError("STORE_DAMAGED", finding.detail);
  try {
    for (const path of [parent, directory])
      if (disk.status(path) === null) disk.makeDirectory(path);
    const { appliedIndex, logDigest } = await store.linkFiles(directory);
    const header = encodeHeader({
      cluster: keeper.document.cluster,
      group: place.group,
      index: appliedIndex,
      logDigest: Buffer.from(logDigest),
      salt: random.public(snapshotSaltBytes),
    });
    yield header;
    const chunks = new SnapshotChunks(primitives, secret, header);
    try {
      for await (const text of texts(replica, directory, held, wishes))
        yield chunks.seal(text, false);
      yield chunks.seal(Buffer.alloc(0), true);
    } finally {
      chunks.dispose();
    }
  } catch (cause) {
    if (isDiskFull(cause)) throw new StrongroomError("STORE_DISK_FULL", "", { cause });
    if (!isCorruption(cause)) throw pathError(cause, options.dataDir);
    throw new StrongroomError("STORE_DAMAGED", cause.detail, { cause });
  } finally {
    await emptyFolder(replica.node, directory);
    removeFolder(disk, directory);
    if (disk.list(parent).length === 0) removeFolder(disk, parent);
  }
}

/**
 * Encodes the label that announces a file in the transfer: `name length u8 | name | size u64 | is
 * held u8`. A file "is held" if the receiver already has it.
 */
function labelOf(name: string, bytes: number, isHeld = false): Buffer {
  const label = new ByteWriter(80).u8(name.length).bytes(Buffer.from(name, "latin1"));
  return label.safe64(bytes).u8(Number(isHeld)).finish();
}

/**
 * Yields the plaintext of a store's transfer: the labels (name and size) of the files that the
 * receiver already has, the total size of the other files, and then each of those after its label.
 * The hard link to a file is deleted as soon as the file is sent, because the link would keep
 * compaction from freeing the file's space.
 */
async function* texts(
  replica: Replica,
  directory: string,
  held: HeldFiles,
  { acceptsCorruption = false }: Wishes,
): AsyncGenerator<Buffer> {
  const { disk, primitives, scheduler } = replica.node;
  const open = openerOf(replica, directory, acceptsCorruption);
  const missing: string[] = [];
  let missingBytes = 0;
  for (const name of disk.list(directory)) {
    const path = `${directory}/${name}`;
    const bytes = disk.status(path)?.bytes ?? 0;
    if (held.has(name) && held.get(name) === fingerprintOf(disk, primitives, path)) {
      disk.unlink(path);
      yield labelOf(name, bytes, true);
    } else {
      missing.push(name);
      missingBytes += bytes;
      // Send an empty chunk as a keepalive, because the receiver gives up on a silent sender.
      yield Buffer.alloc(0);
    }
    await scheduler.yieldNow();
  }
  yield labelOf("", missingBytes);
  const buffer = Buffer.alloc(chunkTextBytes);
  for (const name of missing) {
    const file = open(name);
    try {
      yield labelOf(name, file.length);
      for (let at = 0; at < file.length; at += buffer.length) {
        const piece = buffer.subarray(0, Math.min(buffer.length, file.length - at));
        await file.load?.(piece.length);
        file.read(piece);
        yield piece;
        await scheduler.yieldNow();
      }
    } finally {
      file.close();
    }
    disk.unlink(`${directory}/${name}`);
    if (name.endsWith(".segment")) requireSpace(replica, directory);
  }
}

/**
 * Aborts the transfer of the store if this node's disk is nearly full and the transfer's hard links
 * prevent compacted files from being freed. The receiver keeps the files that have arrived
 * completely, and asks again for the rest.
 * @throws STORE_DISK_FULL.
 */
function requireSpace({ node, space, store }: Replica, directory: string): void {
  if (!space.isShort) return;
  const linked = node.disk.list(directory).map(parseName);
  if (linked.some(({ kind, number }) => kind === "segment" && !store.hasSegment(number)))
    throw new StrongroomError("STORE_DISK_FULL", "the snapshot holds compacted segments");
}

/**
 * Verifies the manifest (the store's list of files) in the directory of hard links that is being
 * sent, and returns a function that opens one of those files by its name.
 */
function openerOf({ node, store }: Replica, directory: string, acceptsCorruption: boolean) {
  const { bytes, state } = store.readManifest(directory);
  const segments = new Map(state.segments.map((listed) => [listed.number, listed]));
  return (name: string): SentFile => {
    const { kind, number } = parseName(name);
    const listed = kind === "segment" && !acceptsCorruption ? segments.get(number) : undefined;
    if (listed !== undefined) return store.openLinked(directory, listed);
    let at = 0;
    if (name === manifestName) {
      const read = (target: Buffer): void => {
        at += bytes.copy(target, 0, at);
      };
      return { length: bytes.length, read, close() {} };
    }
    const file = node.disk.open(`${directory}/${name}`, { mode: "read" });
    const read = (target: Buffer): void => {
      try {
        file.read(target, at);
      } catch (cause) {
        const error = verificationError(file.path, cause);
        if (kind === "segment" || !isCorruption(error)) throw error;
        // Send zeros for an unreadable hint file. It only summarizes a segment (a data file), so
        // the receiver can rebuild it.
        target.fill(0);
      }
      at += target.length;
    };
    const load = (length: number) => new Promise((done) => file.loadAsync(at, length, done));
    return { length: file.size(), load, read, close: () => file.close() };
  };
}

/** Deletes a directory and the files in it. */
export function removeFolder(disk: Disk, directory: string): void {
  if (disk.status(directory) === null) return;
  for (const name of disk.list(directory)) disk.unlink(`${directory}/${name}`);
  disk.removeDirectory(directory);
}
