/**
 * Records which cluster a data directory holds, and how far a single node's log has come, in a
 * place outside that directory. The files of an old copy, or of another database under the same
 * KEK, are all authentic, so nothing in the directory itself can reveal that it was rolled back,
 * swapped or emptied. See "State directory" in docs/formats/files.md.
 *
 * Hazard: a crash during the first start. The record therefore names the new cluster before the
 * first database file is written, and is marked `new` until that file is durable. Until then, an
 * empty directory does not indicate data loss.
 * @module
 */

import { join, resolve } from "node:path";
import type { Alarm } from "../base/alarm.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import type { Disk, FileLock } from "../base/ports.ts";
import { TurnQueue } from "../base/turn-queue.ts";
import type { KnownPosition } from "../control/positions.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { holdsData, isUsed } from "../replica/files/data-directory.ts";
import {
  defaultStateDir,
  stateFolderOf,
  stateFolders,
  whereStateUsable,
} from "./state-directory.ts";

const recordVersion = 1;
const recordBytesMax = 64 * 1024;
/** The write permission bits for group and others. */
const othersWrite = 0o022;

/** Identity of the database that a node opened or is about to create. */
export interface DatabaseIdentity {
  /** Authenticated by the KEK, or by a key that the KEK has unwrapped. */
  readonly cluster: Uint8Array;
  readonly nodeId: string;
  /** Above 0 for a cluster member. */
  readonly generation?: number;
  /** Empty for a single node, and while a keyring file is being rebuilt. */
  readonly historyId?: string;
  /** The index key of a database that has no other keys, or null once it has encryption keys. */
  readonly clear: object | null;
}

type CheckedDatabase = Pick<DatabaseIdentity, "cluster" | "clear">;

/** Another directory in which a single node has served the same database. */
interface Sibling {
  readonly directory: string;
  readonly position: KnownPosition;
  /** Empty if they are unknown. */
  readonly ports: readonly number[];
}

interface KnownRecord {
  /** The data directory, as found in the file. */
  readonly directory?: string;
  /** Hexadecimal. */
  readonly cluster: string;
  readonly nodeId: string;
  /** The history id that a member's keyring file had at its last start. */
  readonly historyId?: string;
  /** The group in which a member with that history id has last served. */
  readonly group?: number | undefined;
  /** True while a database is being created. The directory may still be empty. */
  readonly new: boolean;
  /** True if the database has encryption keys. If so, the node refuses to open it without them. */
  readonly encrypted: boolean;
  /** An entry that is durable in a single node's log or store. */
  readonly position?: KnownPosition | undefined;
  /** True if the data was not created here, or has been moved away. See `siblings`. */
  readonly adopted?: boolean;
  /** The client ports at the time when the position was recorded. */
  readonly ports?: readonly number[];
}

function recordFile(folder: string): string {
  return join(folder, "data.json");
}

const isPosition = ({ index, session }: KnownPosition): boolean =>
  Number.isSafeInteger(index) && index > 0 && /^[0-9a-f]{16}$/.test(session);

function readRecord(disk: Disk, folder: string): KnownRecord | null {
  const path = recordFile(folder);
  const status = disk.status(path);
  if (status === null) return null;
  const corrupted = new StrongroomError("STATE_RECORD_DAMAGED", path);
  if (status.kind !== "file" || status.bytes > recordBytesMax) throw corrupted;
  try {
    const read = JSON.parse(disk.readFile(path).toString("utf8"));
    const { version, cluster, nodeId, new: fresh, encrypted, position } = read;
    const flags = typeof fresh === "boolean" && typeof encrypted === "boolean";
    const known =
      version === recordVersion && flags && (position === undefined || isPosition(position));
    const ports = Array.isArray(read.ports) ? read.ports : [];
    const place = { directory: String(read.directory), ports, adopted: read.adopted === true };
    const history = typeof read.historyId === "string" ? { historyId: read.historyId } : {};
    const group = Number.isSafeInteger(read.group) ? read.group : undefined;
    if (known && typeof nodeId === "string" && /^[0-9a-f]{32}$/.test(cluster))
      return { ...place, ...history, group, cluster, nodeId, new: fresh, encrypted, position };
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof TypeError)) throw error;
  }
  throw corrupted;
}

function readIntactRecord(disk: Disk, folder: string): KnownRecord | null {
  try {
    return readRecord(disk, folder);
  } catch (error) {
    if (!isStrongroomError(error, "STATE_RECORD_DAMAGED")) throw error;
    return null;
  }
}

function checkSame(record: KnownRecord | null, dataDir: string, database: CheckedDatabase): void {
  if (record === null) return;
  const found = database.cluster.toHex();
  const plain = record.encrypted && database.clear !== null;
  if (record.cluster === found && !plain) return;
  const now = record.cluster === found ? "without encryption" : found;
  const detail = `${dataDir} held cluster ${record.cluster}, but its database is now ${now}`;
  throw new StrongroomError("DATA_DIR_EXCHANGED", detail);
}

/**
 * Checks the cluster id for read-only commands, without recording or locking anything.
 * @returns the recorded position, for `checkPosition`.
 * @throws DATA_DIR_EXCHANGED, STATE_DIR_UNUSABLE.
 */
export function checkKnown(
  disk: Disk,
  { stateDir, dataDir }: { readonly stateDir: string; readonly dataDir: string },
  database: CheckedDatabase,
): KnownPosition | undefined {
  const folder = stateFolderOf(stateDir, dataDir);
  const record = whereStateUsable(stateDir, () => readRecord(disk, folder));
  checkSame(record, dataDir, database);
  return record?.position;
}

/** The record for one data directory. A node keeps it locked while it uses the directory. */
export class KnownData {
  /** See `NodeOptions.clientPorts`. */
  ports: readonly number[] = [];
  private readonly disk: Disk;
  private readonly stateDir: string;
  /** Absolute path. */
  private readonly dataDir: string;
  private readonly folder: string;
  private readonly lock: FileLock;
  private readonly turns = new TurnQueue();
  private isReleased = false;
  private record: KnownRecord | null;

  private constructor(
    disk: Disk,
    stateDir: string,
    dataDir: string,
    realDataDir: string,
    read: typeof readRecord,
  ) {
    this.disk = disk;
    this.stateDir = stateDir;
    this.dataDir = resolve(dataDir);
    this.folder = stateFolderOf(stateDir, dataDir);
    if (`${disk.realPath(stateDir)}/`.startsWith(`${realDataDir}/`))
      throw new StrongroomError("STATE_DIR_UNUSABLE", `${stateDir} is in the data directory`);
    disk.makeDirectory(this.folder);
    const mode = disk.status(disk.realPath(stateDir))?.mode ?? 0;
    if ((mode & othersWrite) !== 0) {
      const detail = `${stateDir}: writable by other users, mode ${mode.toString(8)}`;
      throw new StrongroomError("STATE_DIR_UNUSABLE", detail);
    }
    const lock = disk.lock(join(this.folder, "lock"));
    if (lock === null) throw new StrongroomError("DATA_DIR_IN_USE");
    this.lock = lock;
    try {
      this.record = read(disk, this.folder);
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  /**
   * @param forgets - True if the caller will call `forget`, so that the record may be corrupted.
   * @throws STATE_DIR_UNUSABLE, STATE_RECORD_DAMAGED; DATA_DIR_IN_USE while another process uses
   *   the directory.
   */
  static claim(disk: Disk, stateDir: string, dataDir: string, forgets = false): KnownData {
    const read = forgets ? readIntactRecord : readRecord;
    const real = disk.realPath(dataDir);
    return whereStateUsable(stateDir, () => new KnownData(disk, stateDir, dataDir, real, read));
  }

  release(): void {
    this.isReleased = true;
    this.lock.release();
  }

  /** Like `release`, but first lets the calls of `notePosition` finish. */
  close(): Promise<void> {
    return this.turns.run(async () => this.release());
  }

  /** The node that serves the database, or null if none is recorded. */
  get nodeId(): string | null {
    return this.record?.nodeId ?? null;
  }

  /** Empty if no member is known to have used the directory. */
  get historyId(): string {
    return this.record?.historyId ?? "";
  }

  /**
   * Only for a disposable directory, and before it is created. If the whole directory is missing,
   * the record allows a new database, but not a different existing one.
   * @returns the deleted cluster; null if there is none.
   */
  allowNewIfGone(): string | null {
    const { record } = this;
    if (record === null || this.disk.status(this.dataDir) !== null) return null;
    if (!record.new) this.write({ ...record, new: true });
    return record.cluster;
  }

  /** True if a directory without data used to hold a database. */
  get isEmptied(): boolean {
    const { disk, dataDir, record } = this;
    return (record !== null && !record.new) || isUsed(disk, dataDir);
  }

  /**
   * Call when the directory contains no data.
   * @throws DATA_DIR_EMPTIED if the directory held a database.
   */
  refuseIfEmptied(): void {
    const { dataDir, record } = this;
    if (!this.isEmptied) return;
    const detail = record === null ? "" : `: it held cluster ${record.cluster}`;
    throw new StrongroomError("DATA_DIR_EMPTIED", `${dataDir}${detail}`);
  }

  /** Called before the first file of a new database is written. */
  begin(database: DatabaseIdentity): void {
    this.write(recordOf(database, true));
  }

  /**
   * Compares the directory's database with the known one, and remembers it if none is known.
   * @throws DATA_DIR_EXCHANGED.
   */
  confirm(database: DatabaseIdentity): void {
    const { record, dataDir } = this;
    checkSame(record, dataDir, database);
    const found = { adopted: record === null, ...record, ...recordOf(database, false) };
    if (record?.historyId !== found.historyId) found.group = undefined;
    // A member gets a new id when its directory has been emptied.
    const hasNewId = (database.generation ?? 0) > 0 && record?.nodeId !== found.nodeId;
    const isSame = record?.encrypted === found.encrypted && record.historyId === found.historyId;
    if (!isSame || record.new || hasNewId) this.write(found);
  }

  /** The group in which this history has last served here, if that is known. */
  groupOf(historyId: string): number | undefined {
    return this.record?.historyId === historyId ? this.record.group : undefined;
  }

  /** Call once a member has joined its group. A full disk must not keep it from serving. */
  noteGroup(group: number | undefined): void {
    try {
      if (this.record && this.record.group !== group) this.write({ ...this.record, group });
    } catch (error) {
      // The next start tries again, and has the directory's evidence until then.
      if (!isStrongroomError(error, "STATE_DIR_UNUSABLE")) throw error;
    }
  }

  /** See `checkPosition`. */
  get position(): KnownPosition | undefined {
    return this.record?.position;
  }

  /** See `NodeContext.notePosition`. @throws the disk's errors. */
  notePosition(position: KnownPosition): Promise<void> {
    return this.turns.run(async () => {
      const { record } = this;
      if (record === null || this.isReleased || position.index <= (record.position?.index ?? 0))
        return;
      const next = { ...record, position, ...(this.ports.length > 0 && { ports: this.ports }) };
      await this.disk.replaceFileAsync(recordFile(this.folder), this.encode(next));
      this.record = next;
    });
  }

  /** For a member that is detached, whose data need not continue that of an earlier single node. */
  forgetPosition(): void {
    if (this.record?.position !== undefined) this.write({ ...this.record, position: undefined });
  }

  /**
   * The directories that data from elsewhere must be compared with. Call after `confirm`.
   * @returns nothing if the data was created here, has a position, or has been accepted as it is.
   * @throws STATE_DIR_UNUSABLE.
   */
  siblings(): Sibling[] {
    const { disk, stateDir, record } = this;
    return whereStateUsable(stateDir, () => {
      if (record?.adopted !== true || record.position !== undefined) return [];
      if (disk.status(this.acceptedPath) !== null) return [];
      const folders = stateFolders(disk, stateDir).filter(
        (folder) => disk.status(folder)?.kind === "directory",
      );
      return folders.flatMap((folder) => {
        const { cluster, directory = "", position, ports = [] } = readRecord(disk, folder) ?? {};
        return cluster === record.cluster && position ? [{ directory, position, ports }] : [];
      });
    });
  }

  /** True if the original is still in its place, and its clients would not reach this node. */
  isBeside(siblings: readonly Sibling[]): boolean {
    const isApart = ({ ports }: Sibling): boolean =>
      ports.length > 0 && !ports.some((port) => this.ports.includes(port));
    if (this.ports.length === 0 || !siblings.every(isApart)) return false;
    return siblings.some(({ directory }) => holdsData(this.disk, directory));
  }

  /** Exempts the directory from the comparison with its siblings. @throws STATE_DIR_UNUSABLE. */
  accept(): void {
    whereStateUsable(this.stateDir, () =>
      this.disk.replaceFile(this.acceptedPath, Buffer.alloc(0)),
    );
  }

  /**
   * Adopts the position of a sibling whose history this directory contains. If the data has been
   * moved from there, the sibling loses its position, which would never advance again, and would
   * therefore vouch for every copy from the time of the move.
   * @throws STATE_DIR_UNUSABLE, and the disk's errors.
   */
  async continueFrom({ directory, position }: Sibling): Promise<void> {
    const { disk, stateDir } = this;
    await this.notePosition(position);
    if (holdsData(disk, directory)) return;
    try {
      const former = KnownData.claim(disk, stateDir, directory);
      using held = new DisposableStack();
      held.defer(() => former.release());
      if (disk.status(former.acceptedPath) !== null) disk.unlink(former.acceptedPath);
      if (former.record) former.write({ ...former.record, position: undefined, adopted: true });
    } catch (error) {
      // A node in another container is using that path, so nothing was moved.
      if (!isStrongroomError(error, "DATA_DIR_IN_USE")) throw error;
    }
  }

  private get acceptedPath(): string {
    return join(this.folder, "accepted");
  }

  /**
   * Deletes the record, so that the next start accepts any database, and any copy of it.
   * @returns the recorded cluster; null if there was none.
   */
  forget(): string | null {
    const { record } = this;
    this.accept();
    whereStateUsable(this.stateDir, () => {
      if (this.disk.status(recordFile(this.folder)) === null) return;
      this.disk.unlink(recordFile(this.folder));
      this.disk.syncDirectory(this.folder);
    });
    this.record = null;
    return record?.cluster ?? null;
  }

  /** The progress file, which is also protected by this record's lock. */
  get progressPath(): string {
    return join(this.folder, "progress");
  }

  get activityPath(): string {
    return join(this.folder, "activity");
  }

  get scrubPath(): string {
    return join(this.folder, "scrub.json");
  }

  get alarmsPath(): string {
    return join(this.folder, "alarms.json");
  }

  private encode(record: KnownRecord): Buffer {
    const value = { version: recordVersion, ...record, directory: this.dataDir };
    return Buffer.from(`${JSON.stringify(value, null, 2)}\n`);
  }

  private write(record: KnownRecord): void {
    whereStateUsable(this.stateDir, () =>
      this.disk.replaceFile(recordFile(this.folder), this.encode(record)),
    );
    this.record = record;
  }
}

/**
 * Locks the record at startup, before the data directory is created or locked. Hazard: a directory
 * on a volume that is not mounted looks exactly like one that was deleted on purpose.
 * @throws the same errors as `KnownData.claim`.
 */
export function claimKnown(
  disk: Disk,
  options: Pick<NodeOptions, "dataDir" | "stateDir" | "isDisposable" | "clientPorts">,
  alarm: Alarm,
): KnownData {
  const { dataDir, stateDir = defaultStateDir(), isDisposable = false } = options;
  const known = KnownData.claim(disk, stateDir, dataDir);
  known.ports = options.clientPorts ?? [];
  try {
    const gone = isDisposable ? known.allowNewIfGone() : null;
    if (gone !== null) alarm("data-dir-gone", `${dataDir} held cluster ${gone}`);
    return known;
  } catch (error) {
    known.release();
    throw error;
  }
}

/**
 * For commands that prepare a new database in a directory without data, before they write anything.
 * @throws DATA_DIR_EMPTIED, and the same errors as `KnownData.claim`.
 */
export function requireNeverUsed(disk: Disk, options: Parameters<typeof claimKnown>[1]): void {
  // The node raises the alarm when it starts.
  const known = claimKnown(disk, options, () => {});
  try {
    known.refuseIfEmptied();
  } finally {
    known.release();
  }
}

function recordOf(database: DatabaseIdentity, fresh: boolean): KnownRecord {
  const { cluster, nodeId, clear, historyId } = database;
  const history = historyId ? { historyId } : {};
  return { cluster: cluster.toHex(), nodeId, ...history, new: fresh, encrypted: clear === null };
}
