/**
 * Sends this node's state to another node, in the form of the store's files. They contain exactly
 * the state after one log entry, encrypted under keys that every member holds. Hard links
 * preserve the files while the node continues to write and compact.
 * @module
 */
import { ByteWriter } from "../../base/bytes.ts";
import type { Disk, DiskFile } from "../../base/ports.ts";
import { folders } from "../../replica/api/data-directory.ts";
import type { HeldFiles } from "../../replica/api/peer-network.ts";
import type { Replica } from "../../replica/replica.ts";
import { chunkTextBytes, encodeHeader, SnapshotChunks, snapshotSaltBytes } from "./chunks.ts";
import { emptyFolder, fingerprintOf } from "./files.ts";

let streams = 0;

/** Yields the header, then the encrypted chunks. @param wantsSize - See `SnapshotNeed`. */
export async function* sendSnapshot(
  replica: Replica,
  secret: Uint8Array,
  held: HeldFiles,
  wantsSize = false,
): AsyncGenerator<Buffer> {
  const { disk, options, primitives, random, keeper } = replica.node;
  const { store, place } = replica;
  const parent = `${options.dataDir}/${folders.snapshot}`;
  const directory = `${parent}/${++streams}`;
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
      for await (const text of texts(replica, directory, held, wantsSize))
        yield chunks.seal(text, false);
      yield chunks.seal(Buffer.alloc(0), true);
    } finally {
      chunks.dispose();
    }
  } finally {
    await emptyFolder(replica.node, directory);
    removeFolder(disk, directory);
    if (disk.list(parent).length === 0) removeFolder(disk, parent);
  }
}

/** `name length u8 | name | size u64 | is held u8`. */
function labelOf(name: string, bytes: number, isHeld = false): Buffer {
  const label = new ByteWriter(80).u8(name.length).bytes(Buffer.from(name, "latin1"));
  return label.safe64(bytes).u8(Number(isHeld)).finish();
}

/**
 * The labels of the held files, the size of the others, and then each of those after its label.
 * Links are deleted along the way, because they keep compacted segments on the disk.
 */
async function* texts(
  { node }: Replica,
  directory: string,
  held: HeldFiles,
  wantsSize: boolean,
): AsyncGenerator<Buffer> {
  const { disk, primitives, scheduler } = node;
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
      // The receiver gives up on a silent sender.
      yield Buffer.alloc(0);
    }
    await scheduler.yieldNow();
  }
  if (wantsSize) yield labelOf("", missingBytes);
  const buffer = Buffer.alloc(chunkTextBytes);
  for (const name of missing) {
    const file = disk.open(`${directory}/${name}`, { mode: "read" });
    try {
      yield labelOf(name, file.size());
      yield* pieces(file, buffer);
    } finally {
      file.close();
    }
    disk.unlink(file.path);
  }
}

function* pieces(file: DiskFile, buffer: Buffer): Generator<Buffer> {
  const size = file.size();
  for (let at = 0; at < size; ) {
    const piece = buffer.subarray(0, Math.min(buffer.length, size - at));
    at += file.read(piece, at);
    yield piece;
  }
}

/** Deletes a directory and the files in it. */
export function removeFolder(disk: Disk, directory: string): void {
  if (disk.status(directory) === null) return;
  for (const name of disk.list(directory)) disk.unlink(`${directory}/${name}`);
  disk.removeDirectory(directory);
}
