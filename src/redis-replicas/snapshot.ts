/**
 * Preserves the state after one log entry for a full resynchronization. Hard links keep the store's
 * encrypted files while the node continues to write and compact, so no plaintext reaches the disk.
 * The links are in the folder that key retirement searches and that each start empties.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { makeRoom } from "../base/garbage.ts";
import { isSmall, usableBytesIn } from "../base/memory-budget.ts";
import { abortable } from "../base/timeout.ts";
import { removeFolder } from "../cluster/repair/snapshot/send.ts";
import { activeKey, bornEncrypted } from "../control/document.ts";
import { anonymousBytes, memoryBytes } from "../platform/process/memory.ts";
import { folders } from "../replica/files/data-directory.ts";
import type { Replica } from "../replica/replica.ts";
import { interrupted } from "./errors.ts";
import type { SnapshotFormat } from "./snapshot-encoder.ts";
import { openSnapshotReader, type SnapshotReader } from "./snapshot-reader.ts";

/** The peak memory for each record while the second index is built, including its hints. */
const indexingBytesPerRecord = 80;

let snapshots = 0;

export class Snapshot {
  private readonly replica: Replica;
  private readonly parent: string;
  private readonly directory: string;
  private logDigest: Uint8Array = Buffer.alloc(0);
  /** The number of compactions before the files were linked, or null until then. */
  private compactions: number | null = null;
  private reader: SnapshotReader | null = null;

  constructor(replica: Replica) {
    this.replica = replica;
    this.parent = `${replica.node.options.dataDir}/${folders.snapshot}`;
    this.directory = `${this.parent}/redis-${++snapshots}`;
  }

  /** A container would otherwise kill the whole node. @throws REDIS_REPLICA_NO_MEMORY. */
  private requireMemory(): void {
    const { node, store } = this.replica;
    const neededBytes = store.indexSlots * indexingBytesPerRecord;
    const bytes = memoryBytes(node.disk);
    makeRoom(neededBytes);
    // The program's files are a quarter of a small container, and the kernel can drop most of them.
    const freeBytes = isSmall(bytes)
      ? usableBytesIn(bytes) - anonymousBytes()
      : bytes - process.memoryUsage.rss();
    if (neededBytes <= freeBytes) return;
    const detail = `it needs ${Math.ceil(neededBytes / 2 ** 20)} MiB`;
    throw new StrongroomError("REDIS_REPLICA_NO_MEMORY", detail);
  }

  /**
   * Flushes the store and links its files.
   * @returns the index of the last entry in them, which is at least the last applied one.
   */
  async capture(signal: AbortSignal): Promise<number> {
    const { node, machine, flusher, store } = this.replica;
    const wanted = machine.appliedIndex;
    await abortable(flusher.flush(), signal);
    this.requireMemory();
    for (const path of [this.parent, this.directory])
      if (node.disk.status(path) === null) node.disk.makeDirectory(path);
    const { appliedIndex, logDigest } = await store.linkFiles(this.directory);
    if (appliedIndex < wanted) throw interrupted("the store could not be flushed");
    this.logDigest = logDigest;
    this.compactions = store.compactor.compactions;
    return appliedIndex;
  }

  /** True if the links may be all that keeps some segments on the disk. */
  get holdsSpace(): boolean {
    const { compactions } = this;
    return compactions !== null && compactions !== this.replica.store.compactor.compactions;
  }

  /** Yields the encoded snapshot. The next chunk is prepared while the caller sends this one. */
  async *chunks(format: SnapshotFormat, signal: AbortSignal): AsyncGenerator<Buffer> {
    const { node, place } = this.replica;
    const { document } = node.keeper;
    signal.throwIfAborted();
    const frozen = {
      directory: this.directory,
      cluster: new Uint8Array(place.cluster),
      group: place.group,
      featureLevel: document.featureLevel,
      indexKeyId: document.clear?.keyId ?? activeKey(document, "index"),
      requireSealed: bornEncrypted(document),
      requireCutover: document.storageCutover > 0 && !bornEncrypted(document),
      logDigest: new Uint8Array(this.logDigest),
    };
    const reader = await openSnapshotReader(node, frozen, format);
    this.reader = reader;
    let chunk = await abortable(reader.next(), signal);
    while (chunk !== null) {
      const next = reader.next();
      // Its failure is thrown below, unless the caller has stopped by then.
      next.catch(() => {});
      yield chunk;
      chunk = await abortable(next, signal);
    }
  }

  /** Stops encoding and removes the links. */
  async close(): Promise<void> {
    const { disk } = this.replica.node;
    // The reader has a store of its own, so the node would not notice and repair the corruption.
    for (const number of this.reader?.suspects() ?? []) this.replica.store.suspects.add(number);
    try {
      await this.reader?.close();
      // Freeing many large files in one step would block clients.
      for (const name of disk.list(this.directory))
        await disk.unlinkInPieces(`${this.directory}/${name}`);
    } finally {
      removeFolder(disk, this.directory);
      if (disk.list(this.parent).length === 0) removeFolder(disk, this.parent);
    }
  }
}
