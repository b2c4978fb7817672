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
import {
  chunkTextBytes,
  encodeHeader,
  extendDigest,
  SnapshotChunks,
  snapshotSaltBytes,
} from "./chunks.ts";

let streams = 0;

/** Yields the header, then the encrypted chunks. */
export async function* sendSnapshot(
  replica: Replica,
  secret: Uint8Array,
  held: HeldFiles,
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
      for await (const text of texts(replica, directory, held)) yield chunks.seal(text, false);
      yield chunks.seal(Buffer.alloc(0), true);
    } finally {
      chunks.dispose();
    }
  } finally {
    removeFolder(disk, directory);
    if (disk.list(parent).length === 0) removeFolder(disk, parent);
  }
}

/** The concatenated files, each as `name length u8 | name | size u64 | is held u8 | bytes`. */
async function* texts(
  { node }: Replica,
  directory: string,
  held: HeldFiles,
): AsyncGenerator<Buffer> {
  const { disk, primitives, scheduler } = node;
  const buffer = Buffer.alloc(chunkTextBytes);
  for (const name of disk.list(directory)) {
    const file = disk.open(`${directory}/${name}`, { mode: "read" });
    try {
      let digest = "";
      for (const piece of held.has(name) ? pieces(file, buffer) : []) {
        digest = extendDigest(primitives, digest, piece);
        await scheduler.yieldNow();
      }
      const isHeld = held.get(name) === digest;
      const label = new ByteWriter(80).u8(name.length).bytes(Buffer.from(name, "latin1"));
      yield label.safe64(file.size()).u8(Number(isHeld)).finish();
      if (!isHeld) yield* pieces(file, buffer);
    } finally {
      file.close();
    }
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
