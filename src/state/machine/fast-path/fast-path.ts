/**
 * Runs batches of short commands in the addon (native/src/fastpath), and does the bookkeeping that
 * the resident set and the observers need afterwards. The addon stops, without a change, before any
 * command that is not an ordinary case. The caller then runs the TypeScript command, which is the
 * definition. Hazard: replicas take different paths for the same command, so both must leave the
 * same reply, state, charges and events. See docs/decisions/0140-fast-path.md.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Databases } from "../../keyspace/databases.ts";
import { type HashSecret, hashIn } from "../../keyspace/pages/hash.ts";
import { recordOverheadBytes } from "../../keyspace/resident/bulk-entries.ts";
import type { EntriesNative } from "../../keyspace/resident/ports.ts";
import type { BulkReplies } from "../ports.ts";
import type { AwaitedCounter } from "../waiting/queue.ts";
import { Attempts } from "./attempts.ts";
import { type FastCommand, fastCommands } from "./commands.ts";
import {
  commandsMax,
  effect,
  field,
  keyBytesMax,
  option,
  replyType,
  result,
  SharedMemory,
} from "./memory.ts";
import { ScannedCommands } from "./scanned.ts";

/**
 * Specifies which writes need no disk read, apart from those that read nothing: `all`, those whose
 * key is resident and has no pages (`keys`), those whose key and pages are all resident
 * (`keys-and-pages`), or `none`.
 */
export type Residency = "all" | "keys-and-pages" | "keys" | "none";

const residencyOptions: Readonly<Record<Residency, number>> = {
  all: option.allResident,
  "keys-and-pages": option.checkKeys | option.keepsPages,
  keys: option.checkKeys,
  none: 0,
};

const wordSpan = 0x1_0000_0000;
const lfuSeed = 0x2545_f491;

export class FastPath implements BulkReplies, AwaitedCounter {
  /** If true, the current log entry is applied without the addon. */
  isSuspended = false;
  /** Number of commands that the addon has answered or applied. */
  completed = 0;
  readonly scanned: ScannedCommands;
  /** The replies of the last `read` are `output[0, outputEnd)`. */
  readonly output: Buffer;
  private readonly databases: Databases;
  private readonly native: EntriesNative;
  private readonly memory = new SharedMemory();
  private readonly request = this.memory.request;
  private readonly attempts = new Attempts();
  /** Offset in the current entry of the command at which the addon stopped. */
  private refusedAt = -1;

  constructor(databases: Databases, native: EntriesNative) {
    this.databases = databases;
    this.native = native;
    this.scanned = new ScannedCommands(this.memory.scanned);
    this.output = this.memory.output;
    const wordsOf = ({ seed, first, second }: HashSecret): number[] => [seed, first, second];
    this.request.set(wordsOf(databases.resident.entries.secret), field.tableSecret);
    this.request.set(wordsOf(databases.orderSecret), field.orderSecret);
    this.request[field.recordOverhead] = recordOverheadBytes;
    this.request[field.lfuRandom] = lfuSeed;
  }

  /** Offset in the input after the last completed command. */
  get at(): number {
    return this.request[field.at];
  }

  get outputEnd(): number {
    return this.request[field.outputEnd];
  }

  /** Number of writes in the last `encode` call that read their key. */
  get readingWrites(): number {
    return this.request[field.changes];
  }

  /** The size of their values, if they were looked up. */
  get valueBytes(): number {
    return this.request[field.dirtyBytes];
  }

  /** The addon leaves writes to a key with blocked clients to TypeScript, which serves them. */
  countAwaited(key: Buffer, change: 1 | -1): void {
    if (key.length > keyBytesMax) return;
    const { awaited } = this.memory;
    const hash = hashIn(this.databases.resident.entries.secret, 0, key, 0, key.length);
    awaited[(hash >>> 0) % awaited.length] += change;
  }

  /** Fills `scanned`. @param mayRead - If false, the first read ends the scan. */
  scan(input: Buffer, at: number, end: number, mayRead: boolean): number {
    const { request, scanned } = this;
    request[field.at] = at;
    request[field.end] = end;
    request[field.countMax] = commandsMax;
    request[field.options] = mayRead ? option.reads : 0;
    scanned.input = input;
    scanned.start = at;
    return this.native.fastScan(input, this.memory.bytes);
  }

  /** Answers the scanned commands [from, to), using the databases' current time. */
  read(database: number, from: number, to: number, resp3: boolean, noTouch: boolean): number {
    const { databases, request } = this;
    const missEvents = databases.listener?.wants("m") === true ? option.missEvents : 0;
    const options = (resp3 ? option.resp3 : 0) | (noTouch ? option.noTouch : 0) | missEvents;
    this.beginScanned(database, from, to, options);
    const { words, pieces, generation } = databases.resident.entries.tables;
    const { input } = this.scanned;
    const done = this.native.fastRead(words, pieces, generation, input, this.memory.bytes);
    databases.hits += request[field.hits];
    databases.misses += request[field.misses];
    this.completed += done;
    return done;
  }

  /** Writes the scanned commands [from, to) to `batch.buffer`, from `batch.at` to `outputEnd`. */
  encode(
    database: number,
    from: number,
    to: number,
    residency: Residency,
    batch: { readonly buffer: Buffer; readonly at: number },
  ): number {
    const { request } = this;
    const { entries, pages } = this.databases.resident;
    this.beginScanned(database, from, to, residencyOptions[residency]);
    request[field.outputEnd] = batch.at;
    request[field.wholeMark] = pages.wholeMark;
    const { words, pieces, generation } = entries.tables;
    const { input } = this.scanned;
    return this.native.fastEncode(
      words,
      pieces,
      generation,
      input,
      this.memory.bytes,
      batch.buffer,
    );
  }

  private beginScanned(database: number, from: number, to: number, options: number): void {
    const { request, scanned } = this;
    this.begin(scanned.offsetOf(from), scanned.offsetOf(to), to - from, options);
    request[field.database] = database;
    request[field.keyspaces + database] = this.databases.allIds[database];
  }

  private begin(at: number, end: number, count: number, options: number): void {
    const { request } = this;
    const { resident, limits, listener, nowMs, accesses } = this.databases;
    request[field.at] = at;
    request[field.end] = end;
    request[field.countMax] = count;
    request[field.options] =
      options |
      (resident.holds === "all" ? option.complete : 0) |
      (accesses.policy.counts ? option.lfu : 0) |
      (listener === null ? 0 : option.events) |
      (resident.observer === null ? 0 : option.waiters);
    request[field.nowHigh] = nowMs / wordSpan;
    request[field.nowLow] = nowMs;
    request[field.lfuLogFactor] = accesses.policy.logFactor;
    request[field.lfuDecayMinutes] = accesses.policy.decayMinutes;
    request[field.hashEntries] = limits.hashEntries;
    request[field.hashValue] = limits.hashValue;
    request[field.sortedSetEntries] = limits.sortedSetEntries;
    request[field.sortedSetValue] = limits.sortedSetValue;
    request[field.intsetEntries] = limits.intsetEntries;
    request[field.setEntries] = limits.setEntries;
    request[field.setValue] = limits.setValue;
    request[field.streamNodeBytes] = limits.streamNodeBytes;
    request[field.streamNodeEntries] = limits.streamNodeEntries;
    request[field.databaseCount] = limits.databases;
  }

  beginEntry(): void {
    this.refusedAt = -1;
  }

  /** True if `apply` should be tried for the command at this offset of the current entry. */
  accepts(at: number): boolean {
    if (this.isSuspended || at === this.refusedAt) return false;
    const { listener } = this.databases;
    // These events describe the old value or list the fields of a hash.
    if (listener !== null && (listener.wants("o") || listener.wants("c") || listener.wants("f")))
      return false;
    return this.attempts.take();
  }

  /**
   * Applies up to `count` writes of the current entry, starting at the resident set's `ordinal`.
   * Call `finish` for each applied write, or `write` if `isObserved` is false.
   * @returns the number of writes applied.
   */
  apply(batch: Buffer, at: number, end: number, count: number): number {
    const { databases, request, memory } = this;
    const { resident } = databases;
    databases.execution.assertApplying();
    const isWatched = resident.changeObservers.watchesElements;
    this.begin(at, end, count, isWatched ? option.elementsWatched : 0);
    request[field.indexHigh] = resident.index / wordSpan;
    request[field.indexLow] = resident.index;
    request[field.ordinal] = resident.ordinal;
    request.set(databases.ids, field.keyspaces);
    const { words, pieces, generation } = resident.entries.tables;
    const done = this.native.fastApply(words, pieces, generation, batch, memory.bytes);
    this.attempts.record(done > 0);
    if (done < count) this.refusedAt = this.at;
    this.completed += done;
    resident.entries.version++;
    resident.changes += request[field.changes];
    resident.dirtyBytes += request[field.dirtyBytes];
    resident.sharedBytes += request[field.sharedBytes];
    resident.dirty.append(memory.dirtyIds, 0, request[field.dirtyCount]);
    this.noteDeletions(batch, done);
    if (resident.watches !== null) this.reportToWatches(batch, done);
    return done;
  }

  private reportToWatches(batch: Buffer, count: number): void {
    const { results } = this.memory;
    const { allIds, resident } = this.databases;
    for (let at = 0; at < count * result.words; at += result.words) {
      if ((results[at + result.effects] & effect.changed) === 0) continue;
      const keyspace = allIds[results[at + result.database]];
      const start = results[at + result.keyStart];
      resident.watches?.changed(keyspace, batch, start, results[at + result.keyEnd]);
    }
  }

  private noteDeletions(batch: Buffer, count: number): void {
    const { results } = this.memory;
    const { allIds, resident } = this.databases;
    for (let at = 0; at < count * result.words; at += result.words) {
      if ((results[at + result.effects] & (effect.deleted | effect.expires)) === 0) continue;
      const keyspace = allIds[results[at + result.database]];
      const start = results[at + result.keyStart];
      resident.deletions.note(keyspace, batch, start, results[at + result.keyEnd], resident.index);
    }
  }

  /** True if applied writes must be reported one by one, each after its reply. */
  get isObserved(): boolean {
    const { listener, resident } = this.databases;
    return listener !== null || resident.changeObservers.size > 0;
  }

  /** The command of write `n` of the last `apply`. */
  commandAt(n: number): FastCommand {
    return fastCommands[this.memory.results[n * result.words + result.kind]];
  }

  /** Writes the reply of write `n` of the last `apply`. */
  write(n: number, reply: Reply): void {
    const { results, integers } = this.memory;
    const at = n * result.words;
    const type = results[at + result.reply];
    if (type === replyType.ok) reply.ok();
    else if (type === replyType.integer) reply.integer(integers[at / 2]);
    else if (type === replyType.nil) reply.nil();
    else reply.bulkFrom(this.output, results[at + result.bulkStart], results[at + result.bulkEnd]);
  }

  /** Writes the reply and reports the changed key to the observers. */
  finish(n: number, batch: Buffer, reply: Reply): void {
    this.write(n, reply);
    const { results } = this.memory;
    const { allIds, resident, listener, implied } = this.databases;
    const at = n * result.words;
    const effects = results[at + result.effects];
    if ((effects & effect.changed) === 0) return;
    const database = results[at + result.database];
    const start = results[at + result.keyStart];
    const end = results[at + result.keyEnd];
    const { changeObservers } = resident;
    if (changeObservers.size > 0) changeObservers.changed(allIds[database], batch, start, end);
    if (listener === null) return;
    const key = batch.subarray(start, end);
    const { event } = this.commandAt(n);
    if ((effects & effect.created) !== 0) implied.created(database, key);
    if (event !== null) listener.keyEvent(event.type, event.name, database, key);
    if (event?.name === "set" && (effects & effect.expires) !== 0)
      listener.keyEvent("g", "expire", database, key);
    if ((effects & effect.deleted) !== 0) listener.keyEvent("g", "del", database, key);
  }
}
