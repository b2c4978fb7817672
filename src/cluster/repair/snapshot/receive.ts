/**
 * Replaces this node's store with a snapshot, which is a copy of another node's store. A marker
 * file named `incoming` exists for as long as the new store is incomplete. After a crash, the next
 * start deletes the incomplete store, and the node asks only for the files that it has not received
 * yet.
 *
 * Hazard: files can be corrupted after the sender has verified them. The receiver may lack the keys
 * to decrypt them until it has opened the new store, so it verifies only the checksums of the files
 * that it has written. If a file's checksums are themselves encrypted under a key that the receiver
 * lacks, the receiver relies on the sender's verification.
 * @module
 */

import { equalBytes } from "../../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { DiskFile } from "../../../base/ports.ts";
import type { Position } from "../../../control/positions.ts";
import { folders, markIncoming } from "../../../replica/files/data-directory.ts";
import { parseName } from "../../../storage/store/segments/format/file-names.ts";
import type { KeySource } from "../../../storage/store/segments/format/segment-keys.ts";
import { requireChecksums } from "../../../storage/store/segments/recovery/verified-copy.ts";
import {
  isCorruption,
  verificationError,
} from "../../../storage/store/segments/worker/read-errors.ts";
import { decodeHeader, SnapshotChunks } from "./chunks.ts";
import { emptyFolder, type FilePorts, ReceivedFiles } from "./files.ts";

export interface Receiver extends FilePorts, KeySource {
  readonly senderId: string;
  readonly dataDir: string;
  readonly cluster: Buffer;
  readonly group: number;
  readonly secret: Uint8Array;
  /**
   * Identifies the last log entry in the receiver's current store. The sender must have all writes
   * up to that entry, so that replacing the store loses none.
   */
  readonly position: Position;
  /**
   * Called when the current store is discarded, before the first file of the new one is written.
   * @param index - The log index of the last entry that the new store contains.
   */
  readonly replacing: (index: number) => Promise<unknown>;
  /**
   * If this callback is given, a received segment (data file) that may be corrupted is kept instead
   * of failing the transfer, and the callback gets the segment's number.
   */
  readonly acceptCorrupted?: (number: number) => void;
}

/** Reports how many bytes of a store have arrived. `total` is 0 until the sender announces it. */
type Progressed = (done: number, total: number) => void;

const nameBytesMax = 64;

/**
 * Deletes the store if an interrupted copy from another node has left it incomplete. This must be
 * called before anything reads the data directory.
 * @returns true if the store was incomplete.
 */
export async function discardIncoming(ports: FilePorts, dataDir: string): Promise<boolean> {
  const { disk } = ports;
  const marker = `${dataDir}/${folders.incoming}`;
  if (disk.status(marker) === null) return false;
  await clearStore(ports, dataDir);
  disk.unlink(marker);
  disk.syncDirectory(dataDir);
  return true;
}

async function clearStore(ports: FilePorts, dataDir: string): Promise<void> {
  const { disk } = ports;
  const store = `${dataDir}/${folders.store}`;
  if (disk.status(store) === null) disk.makeDirectory(store);
  await emptyFolder(ports, store);
  disk.syncDirectory(store);
}

/**
 * Replaces this node's store, which must be closed, with the copy that arrives in `stream`.
 * @returns the log index of the last entry that the new store contains.
 * @throws CRYPTO_TAG_MISMATCH, FORMAT_*, SIDECAR_FOREIGN, STORE_DAMAGED, and the errors of the
 *   other node. The store is then unchanged or incomplete: try again, or call `discardIncoming`.
 */
export async function receiveSnapshot(
  receiver: Receiver,
  stream: AsyncIterable<Buffer>,
  progressed: Progressed,
): Promise<number> {
  const { disk, dataDir, primitives, secret } = receiver;
  const chunks = stream[Symbol.asyncIterator]();
  const files = new IncomingFiles(receiver, progressed);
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
    for (let isFirst = true, isLast = false; !isLast; isFirst = false) {
      const next = await chunks.next();
      if (next.done === true) throw new StrongroomError("FORMAT_TRUNCATED", "a snapshot");
      const { text, last } = opener.open(Buffer.from(next.value));
      // Delete the old store only now, because the transfer is not known to come from a node of
      // this cluster until its first chunk has been decrypted.
      if (isFirst) {
        markIncoming(disk, dataDir);
        await receiver.replacing(header.index);
        await clearStore(receiver, dataDir);
      }
      await files.write(text);
      isLast = last;
    }
    files.finish();
    disk.syncDirectory(`${dataDir}/${folders.store}`);
    disk.unlink(`${dataDir}/${folders.incoming}`);
    disk.syncDirectory(dataDir);
    return header.index;
  } finally {
    files.close();
    opener?.dispose();
    await chunks.return?.();
  }
}

/**
 * Splits the decrypted stream from the sending node into the files of the new store. Each file is
 * preceded by a label with its name and size, and a label never spans two chunks.
 */
class IncomingFiles {
  private readonly receiver: Receiver;
  private readonly progressed: Progressed;
  private readonly received: ReceivedFiles;
  private readonly directory: string;
  /**
   * The names of the files that the sender skips because this node already has them. The sender
   * lists them at the start of the transfer, and this field becomes null after that list.
   */
  private held: Set<string> | null = new Set();
  private readonly bytes = { done: 0, total: 0 };
  private file: DiskFile | null = null;
  private name = "";
  private at = 0;
  private size = 0;

  constructor(receiver: Receiver, progressed: Progressed) {
    this.receiver = receiver;
    this.progressed = progressed;
    this.received = new ReceivedFiles(receiver, receiver.dataDir);
    this.directory = `${receiver.dataDir}/${folders.store}`;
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
    this.bytes.done += text.length;
    this.progressed(this.bytes.done, this.bytes.total);
    this.at += text.length;
    if (this.at === this.size) await this.end();
  }

  private async begin(label: Buffer): Promise<void> {
    const { received, held } = this;
    const { disk, scheduler, senderId } = this.receiver;
    const length = label.readUInt8(0);
    const name = label.toString("latin1", 1, 1 + length);
    const isHeld = label.at(-1) === 1 && held !== null && name !== "";
    const isWhole = label.length === length + 10 && (isHeld || label.at(-1) === 0);
    const isValid = isWhole && length <= nameBytesMax && /^(\w[\w.]*)?$/.test(name);
    if (!isValid || (isHeld && disk.status(received.pathOf(name)) === null))
      throw new StrongroomError("FORMAT_RANGE", "the label of a file in a snapshot");
    if (isHeld) {
      held.add(name);
      disk.link(received.pathOf(name), `${this.directory}/${name}`);
      return scheduler.yieldNow();
    }
    if (held !== null) await received.keepOnly(held, senderId);
    this.held = null;
    const size = Number(label.readBigUInt64BE(1 + length));
    if (name === "") {
      this.bytes.total = size;
      return this.progressed(0, size);
    }
    this.name = name;
    this.size = size;
    this.at = 0;
    this.file = disk.open(`${this.directory}/${name}`, { mode: "create" });
    if (this.size === 0) await this.end();
  }

  /**
   * Completes a received file. The file is synced asynchronously, because this node keeps
   * forwarding client requests to the leader while it copies a store.
   */
  private async end(): Promise<void> {
    const { file } = this;
    if (file !== null)
      await new Promise<void>((resolve, reject) => {
        file.syncAsync((error) => (error === null ? resolve() : reject(error)));
      });
    this.close();
    if (await this.isIntact())
      this.receiver.disk.link(`${this.directory}/${this.name}`, this.received.pathOf(this.name));
    this.at = this.size = 0;
  }

  /**
   * Verifies the checksums of the file just received, if it is a segment (a data file).
   * @throws STORE_DAMAGED, unless the receiver accepts corrupted files.
   */
  private async isIntact(): Promise<boolean> {
    const { receiver, directory } = this;
    const { scheduler, acceptCorrupted } = receiver;
    const source = { ...receiver, directory, place: receiver };
    const { kind, number } = parseName(this.name);
    if (kind !== "segment") return true;
    try {
      for (const _ of requireChecksums(source, number)) await scheduler.yieldNow();
      return true;
    } catch (failure) {
      const cause = verificationError(`${directory}/${this.name}`, failure);
      const lacksKey = isStrongroomError(cause, "CRYPTO_KEY_UNKNOWN");
      // This node cannot check a file whose encryption key it lacks. It then relies on the sender's
      // verification, unless it has asked the sender to send corrupted files too.
      if (lacksKey && acceptCorrupted === undefined) return true;
      if (!lacksKey && !isCorruption(cause)) throw failure;
      if (acceptCorrupted === undefined)
        throw new StrongroomError("STORE_DAMAGED", `as received: ${cause.detail}`, { cause });
      acceptCorrupted(number);
      return false;
    }
  }

  finish(): void {
    if (this.at !== this.size) throw new StrongroomError("FORMAT_TRUNCATED", "a snapshot");
  }

  close(): void {
    this.file?.close();
    this.file = null;
  }
}
