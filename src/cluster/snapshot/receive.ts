/**
 * Replaces this node's store with a snapshot from another node. The store is incomplete while the
 * file `incoming` exists. After a crash, the next start deletes the store, and the node starts over
 * with no data.
 * @module
 */
import { equalBytes } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../base/ports.ts";
import type { Position } from "../../control/positions.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import { folders, markIncoming } from "../../replica/api/data-directory.ts";
import { decodeHeader, extendDigest, SnapshotChunks } from "./chunks.ts";

export interface Receiver {
  readonly disk: Disk;
  readonly dataDir: string;
  readonly primitives: Primitives;
  readonly cluster: Buffer;
  readonly group: number;
  readonly secret: Uint8Array;
  /** The position of the current store. The sender's history must include it. */
  readonly position: Position;
  /**
   * Called when the current store is discarded, before the first file of the new one is written.
   * @param index - The last entry that the new store contains.
   */
  readonly replacing: (index: number) => Promise<unknown>;
}

const nameBytesMax = 64;

/**
 * Deletes an incomplete store. Must be called before anything reads the data directory.
 * @returns true if there was one.
 */
export function discardIncoming(disk: Disk, dataDir: string): boolean {
  const marker = `${dataDir}/${folders.incoming}`;
  if (disk.status(marker) === null) return false;
  clearStore(disk, dataDir);
  disk.unlink(marker);
  disk.syncDirectory(dataDir);
  return true;
}

function clearStore(disk: Disk, dataDir: string, kept = new Set<string>()): void {
  const store = `${dataDir}/${folders.store}`;
  if (disk.status(store) === null) disk.makeDirectory(store);
  for (const name of disk.list(store)) if (!kept.has(name)) disk.unlink(`${store}/${name}`);
  disk.syncDirectory(store);
}

/**
 * Writes the snapshot. The store must be closed.
 * @param held - Digests of the complete files from earlier attempts. This call adds its own.
 * @returns the index of the last entry that the new store contains.
 * @throws CRYPTO_TAG_MISMATCH, FORMAT_*, SIDECAR_FOREIGN, and the errors of the other node. The
 *   store is then empty or incomplete: try again, or call `discardIncoming`.
 */
export async function receiveSnapshot(
  receiver: Receiver,
  stream: AsyncIterable<Buffer>,
  held: Map<string, string>,
): Promise<number> {
  const { disk, dataDir, primitives, secret } = receiver;
  const chunks = stream[Symbol.asyncIterator]();
  const files = new IncomingFiles(receiver, held);
  let opener: SnapshotChunks | null = null;
  try {
    const first = await chunks.next();
    if (first.done === true) throw new StrongroomError("FORMAT_TRUNCATED", "a snapshot");
    const header = decodeHeader(first.value);
    if (!equalBytes(header.cluster, receiver.cluster) || header.group !== receiver.group)
      throw new StrongroomError("SIDECAR_FOREIGN", "the snapshot is from another cluster");
    if (header.index < receiver.position.index)
      throw new StrongroomError("PEER_BEHIND", `its store is at entry ${header.index}`);
    opener = new SnapshotChunks(primitives, secret, first.value);
    markIncoming(disk, dataDir);
    await receiver.replacing(header.index);
    clearStore(disk, dataDir, new Set(held.keys()));
    for (let isLast = false; !isLast; ) {
      const next = await chunks.next();
      if (next.done === true) throw new StrongroomError("FORMAT_TRUNCATED", "a snapshot");
      const { text, last } = opener.open(Buffer.from(next.value));
      await files.write(text);
      isLast = last;
    }
    files.finish();
    // The sender may have compacted away files from an earlier attempt.
    clearStore(disk, dataDir, files.names);
    disk.unlink(`${dataDir}/${folders.incoming}`);
    disk.syncDirectory(dataDir);
    return header.index;
  } finally {
    files.close();
    opener?.dispose();
    await chunks.return?.();
  }
}

/** Splits a snapshot's plaintext into files. A file's label never spans chunks. */
class IncomingFiles {
  /** The files that have appeared in the stream so far. */
  readonly names = new Set<string>();
  private readonly disk: Disk;
  private readonly primitives: Primitives;
  private readonly held: Map<string, string>;
  private readonly directory: string;
  private file: DiskFile | null = null;
  private name = "";
  private digest = "";
  private at = 0;
  private size = 0;

  constructor({ disk, dataDir, primitives }: Receiver, held: Map<string, string>) {
    this.disk = disk;
    this.primitives = primitives;
    this.held = held;
    this.directory = `${dataDir}/${folders.store}`;
  }

  async write(text: Buffer): Promise<void> {
    if (text.length === 0) return;
    if (this.at === this.size) {
      await this.begin(text);
      return;
    }
    if (this.at + text.length > this.size)
      throw new StrongroomError("FORMAT_RANGE", "a file in the snapshot is too long");
    this.file?.write(text, this.at);
    this.digest = extendDigest(this.primitives, this.digest, text);
    this.at += text.length;
    if (this.at === this.size) await this.end();
  }

  private async begin(label: Buffer): Promise<void> {
    const length = label.readUInt8(0);
    const name = label.toString("latin1", 1, 1 + length);
    const isHeld = label.at(-1) === 1 && this.held.has(name);
    const isWhole = label.length === length + 10 && (isHeld || label.at(-1) === 0);
    if (!isWhole || length > nameBytesMax || !/^\w[\w.]*$/.test(name))
      throw new StrongroomError("FORMAT_RANGE", "the label of a file in a snapshot");
    this.names.add(name);
    if (isHeld) return;
    if (this.held.delete(name)) this.disk.unlink(`${this.directory}/${name}`);
    this.name = name;
    this.digest = "";
    this.size = Number(label.readBigUInt64BE(1 + length));
    this.at = 0;
    this.file = this.disk.open(`${this.directory}/${name}`, { mode: "create" });
    if (this.size === 0) await this.end();
  }

  /** The node forwards client requests in the meantime, so it must not block on the disk. */
  private async end(): Promise<void> {
    const { file } = this;
    if (file !== null)
      await new Promise<void>((resolve, reject) => {
        file.syncAsync((error) => (error === null ? resolve() : reject(error)));
      });
    this.close();
    this.held.set(this.name, this.digest);
    this.at = this.size = 0;
  }

  finish(): void {
    if (this.at !== this.size) throw new StrongroomError("FORMAT_TRUNCATED", "a snapshot");
  }

  close(): void {
    this.file?.close();
    this.file = null;
  }
}
