/**
 * While a node receives a snapshot (a copy of another node's store), keeps the files that have
 * arrived completely, so that a repeated transfer needs to send only the others. The files are kept
 * as hard links in a separate directory, where they survive a restart and the deletion of the
 * store. Files that the node has written itself are never reused, because their corruption may be
 * the reason for the snapshot. See docs/formats/snapshot.md.
 * @module
 */
import type { Disk, Scheduler } from "../../../base/ports.ts";
import { blockBytes } from "../../../formats/files/framing.ts";
import type { Primitives } from "../../../platform/crypto/primitives.ts";
import { folders } from "../../../replica/files/data-directory.ts";

export interface FilePorts {
  readonly disk: Disk;
  readonly scheduler: Pick<Scheduler, "yieldNow">;
}

/** The subdirectory of `snapshot` that holds the store files received from another node. */
export const receivedName = "received";
/**
 * The file that records which node sent the received store files. Its name starts with a dot, so it
 * cannot collide with any of them.
 */
const senderName = ".sender";
/**
 * How many bytes at each end of a store file go into its fingerprint. They cover the header at the
 * start of a segment file, and the last commit record with its padding at the end.
 */
const endBytes = 2 * blockBytes;

/**
 * Computes a fingerprint of a completed store file, so that a sender can skip files that the
 * receiver already has. The size and the first and last bytes are sufficient, because the file ends
 * with a MAC over all of its content. Reading whole files would take as long as sending them again.
 */
export function fingerprintOf(disk: Disk, primitives: Primitives, path: string): string {
  const file = disk.open(path, { mode: "read" });
  try {
    const size = file.size();
    const length = Math.min(size, endBytes);
    const ends = Buffer.alloc(2 * length);
    file.read(ends.subarray(0, length), 0);
    file.read(ends.subarray(length), size - length);
    return `${size} ${primitives.sha256(ends).toString("hex")}`;
  } finally {
    file.close();
  }
}

/**
 * Deletes the files in a directory, except those in `kept`. It yields to the event loop after each
 * file, because deleting a large store can take minutes.
 */
export async function emptyFolder(
  { disk, scheduler }: FilePorts,
  directory: string,
  kept: ReadonlySet<string> = new Set(),
): Promise<void> {
  for (const name of disk.list(directory)) {
    if (kept.has(name) || disk.status(`${directory}/${name}`) === null) continue;
    disk.unlink(`${directory}/${name}`);
    await scheduler.yieldNow();
  }
}

export class ReceivedFiles {
  private readonly ports: FilePorts;
  private readonly parent: string;
  private readonly directory: string;

  constructor(ports: FilePorts, dataDir: string) {
    this.ports = ports;
    this.parent = `${dataDir}/${folders.snapshot}`;
    this.directory = `${this.parent}/${receivedName}`;
  }

  pathOf(name: string): string {
    return `${this.directory}/${name}`;
  }

  /**
   * The id of the node that sent the kept files, or "". Each node's store has different files, so
   * they are of no use in a transfer from another node.
   */
  get sender(): string {
    const { disk } = this.ports;
    const path = this.pathOf(senderName);
    return disk.status(path) === null ? "" : disk.readFile(path).toString();
  }

  get names(): string[] {
    return this.ports.disk.list(this.directory).filter((name) => !name.startsWith(senderName));
  }

  async fingerprints(primitives: Primitives): Promise<Map<string, string>> {
    const { disk, scheduler } = this.ports;
    const found = new Map<string, string>();
    for (const name of this.names) {
      found.set(name, fingerprintOf(disk, primitives, this.pathOf(name)));
      await scheduler.yieldNow();
    }
    return found;
  }

  /** Deletes all received files except `names`, to make room for those that `sender` will send. */
  async keepOnly(names: ReadonlySet<string>, sender: string): Promise<void> {
    const { ports, directory } = this;
    ports.disk.makeDirectory(directory);
    await emptyFolder(ports, directory, new Set([...names, senderName]));
    ports.disk.replaceFile(this.pathOf(senderName), Buffer.from(sender));
  }

  async remove(): Promise<void> {
    const { ports, directory, parent } = this;
    const { disk } = ports;
    await emptyFolder(ports, directory);
    if (disk.status(directory) === null) return;
    disk.removeDirectory(directory);
    // Make the deletion durable, because the files may be encrypted under a key that is about to be
    // destroyed.
    disk.syncDirectory(parent);
    if (disk.list(parent).length === 0) disk.removeDirectory(parent);
  }
}
