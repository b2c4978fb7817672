/**
 * Keeps the target's copy of one master up to date. It subscribes to the master's change feed, then
 * copies all keys, and from then on copies those that the feed reports. Keys keep their real
 * expiries, because a key whose expiry is extended is copied again.
 *
 * Hazard: no feed reports everything. Consumer groups and functions change silently, so `settle`
 * copies them again. Any other gap is a `FeedGap`, after which the import copies everything again.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { Word } from "../../resp/requests.ts";
import { streamTypes } from "../../state/commands/rdb/payload.ts";
import type { RedisClient, Send } from "../client.ts";
import type { Findings } from "../findings.ts";
import { Batches } from "../load.ts";
import type { RdbInput } from "../rdb/input.ts";
import { type LoaderOptions, RdbLoader } from "../rdb/loader.ts";
import { isRecordKey } from "../record.ts";
import { checkStop, type Report, stoppable } from "../report.ts";
import { owns, type Shard } from "../shards.ts";
import { keyCounts, type Target } from "../target.ts";
import type { ChangeFeed } from "./feed.ts";
import { keyPagesOf, ScanSource, scanKeys } from "./source.ts";
import { gapBetween, type SourceStatus, statusOf } from "./status.ts";
import { type Batch, ValueSource } from "./values.ts";

const pageKeys = 2000;
/** During a full copy, changed keys wait until there are this many. */
const waitingKeysMax = 200_000;
/** A key that takes longer to copy is large. It then rests for a multiple of that time. */
const largeKeyMs = 20;
const restFactor = 10;
const progressBytes = 256 * 1024;
/** This many keys of the target show whether the source has lost its data. */
const sampleKeys = 500;

/** The feed may have missed changes. The message says why, and contains no user data. */
export class FeedGap extends Error {}

interface FollowerParts {
  readonly master: Shard;
  readonly source: ScanSource;
  readonly feed: ChangeFeed | null;
  readonly target: Target;
  /** One connection for reading each group of the target. */
  readonly clients: readonly RedisClient[];
  /** Applies commands to a group, unless another process has taken over. */
  write(group: number, database: number, commands: readonly Word[][]): Promise<void>;
  readonly findings: Findings;
  readonly report: Report;
  /** Called after each batch, and repeatedly during a large one. */
  progressed(): void;
}

const keyNamed = (name: string): Buffer => Buffer.from(name, "latin1");

export class ScanFollower {
  /** The number of keys that were copied, including repetitions. */
  copied = 0;
  /** The size of their RDB data, including the part of a large value that has been sent. */
  copiedBytes = 0;
  readonly parts: FollowerParts;
  /** The source's status before the copy. */
  readonly first: SourceStatus;
  private readonly values: ValueSource;
  /** One for each group of the target. */
  private readonly batches: readonly Batches[];
  private readonly hasSeveralDatabases: boolean;
  /** The databases that either side has used. */
  private readonly databases = new Set<number>();
  /** By database and name, with the milliseconds that the last copy of each took. */
  private readonly streams = new Map<number, Map<string, number>>();
  private readonly largeKeys = new Map<string, { copyMs: number; restsUntilMs: number }>();
  /** The status at the last check. */
  private latest: SourceStatus;
  /** 0 until all keys have been copied once. */
  private fullCopyMs = 0;
  private pruneMs = 0;
  private keyMs = 0;

  private constructor(parts: FollowerParts, first: SourceStatus, hasSeveralDatabases: boolean) {
    assert(parts.clients.length === parts.target.groups.length, "a group has no connection");
    this.parts = parts;
    this.first = first;
    this.hasSeveralDatabases = hasSeveralDatabases;
    this.latest = first;
    this.values = new ValueSource(parts.source, parts.findings);
    this.batches = parts.target.groups.map(
      (_, group) => new Batches((database, commands) => parts.write(group, database, commands)),
    );
  }

  /** @throws IMPORT_* errors and FeedGap, as do all methods. */
  static async start(parts: FollowerParts): Promise<ScanFollower> {
    const first = await statusOf(parts.source, parts.master.slots !== null);
    return new ScanFollower(parts, first, await parts.source.hasDatabase(1));
  }

  /** The number of changed keys that are waiting to be copied. */
  get waiting(): number {
    return this.parts.feed?.dirty.size ?? 0;
  }

  /** True if the feed and the statistics together do not reveal every change. */
  get needsFullCopy(): boolean {
    const { feed } = this.parts;
    const { calls } = this.first;
    if (feed === null || this.fullCopyMs === 0) return true;
    // Only the statistics reveal SWAPDB.
    if (calls === null) return this.hasSeveralDatabases;
    // A proxy may accept CLIENT TRACKING without delivering anything.
    return this.isTracking && !feed.hasReported && this.latest.calls?.writes !== calls.writes;
  }

  /** The estimated duration of `settle`. */
  get settleMs(): number {
    if (this.needsFullCopy) return this.fullCopyMs + this.pruneMs;
    let ms = this.waiting * this.keyMs + (this.missesFlushes ? this.pruneMs : 0);
    for (const streams of this.streams.values())
      for (const copyMs of streams.values()) ms += copyMs;
    for (const [name, { copyMs }] of this.largeKeys)
      if (this.parts.feed?.dirty.has(name)) ms += copyMs;
    return ms;
  }

  private get isTracking(): boolean {
    return this.parts.feed?.kind === "client tracking";
  }

  private get missesFlushes(): boolean {
    return this.first.calls === null && !this.isTracking;
  }

  /**
   * Checks that the feed has missed nothing so far. It uses a new connection, because the address
   * may lead to another server by now.
   * @returns the number of writes that the source has executed, or 0 if it does not tell.
   */
  async check(): Promise<number> {
    const { master, feed } = this.parts;
    const source = await ScanSource.open(master.endpoint);
    const status = await statusOf(source, master.slots !== null).finally(() =>
      source.client.close(),
    );
    await feed?.catchUp();
    const gap = gapBetween(this.latest, status, feed !== null && !this.isTracking);
    if (gap !== null) throw new FeedGap(gap);
    if (feed?.isFlushed) throw new FeedGap("the source has flushed a database");
    this.latest = status;
    return status.calls?.writes ?? 0;
  }

  /** Checks that the source still sends notifications. This changes its number of writes. */
  async testFeed(): Promise<void> {
    if (this.isTracking || (await this.parts.feed?.testNotifications()) !== false) return;
    throw new FeedGap("the source has stopped sending keyspace notifications");
  }

  /** Deletes the keys that only the target has, and copies all others. */
  async copyAll(): Promise<void> {
    const { source, master } = this.parts;
    await this.prune();
    const startMs = performance.now();
    const before = this.copied;
    for await (const { database, keys } of keyPagesOf(source, master)) {
      await this.copy(database, keys);
      if (this.waiting > waitingKeysMax) await this.copyChanges(false);
    }
    await this.confirm();
    this.fullCopyMs = performance.now() - startMs;
    this.keyMs = this.fullCopyMs / Math.max(pageKeys, this.copied - before);
    // Listing names takes a fraction of that time.
    this.pruneMs = this.fullCopyMs / 4;
  }

  /** Copies the keys that the feed has reported so far. @param all - Includes resting keys. */
  async copyChanges(all: boolean): Promise<void> {
    const { feed, source } = this.parts;
    if (feed === null || feed.dirty.size === 0) return;
    const nowMs = performance.now();
    const isDue = (name: string) => all || (this.largeKeys.get(name)?.restsUntilMs ?? 0) <= nowMs;
    const names = [...feed.dirty].filter(isDue);
    // A change during the copy reports its key again.
    for (const name of names) feed.dirty.delete(name);
    for (const database of await source.databases()) this.databases.add(database);
    for (const database of this.databases) await this.copyWithPartners(database, names);
    await this.confirm();
  }

  /** Also copies the time series that changes to these keys affect. See rule-links.ts. */
  private async copyWithPartners(database: number, names: readonly string[]): Promise<void> {
    const { ruleLinks } = this.values;
    const former = ruleLinks.partnersOf(database, names);
    await this.copy(database, names.map(keyNamed));
    const partners = new Set([...former, ...ruleLinks.partnersOf(database, names)]);
    for (const name of names) partners.delete(name);
    await this.copy(database, [...partners].map(keyNamed));
  }

  /** Makes the target's keys equal to the source's, provided that nobody writes meanwhile. */
  async settle(): Promise<void> {
    if (this.needsFullCopy) return this.copyAll();
    if (this.missesFlushes) await this.prune();
    await this.copyChanges(true);
    for (const [database, streams] of this.streams)
      await this.copy(database, [...streams.keys()].map(keyNamed));
    await this.confirm();
  }

  /** Reads all keys again that a late writer may have changed since `settle` began. */
  async *reread(): AsyncGenerator<RdbInput> {
    const { source, master, feed } = this.parts;
    const read = (database: number, keys: readonly Buffer[]) => this.values.read(database, keys);
    assert(this.fullCopyMs > 0, "keys are verified before all of them were copied");
    await feed?.catchUp();
    const changed = [...(feed?.dirty ?? [])];
    const suspects = (await source.databases()).map((database) => {
      const partners = this.values.ruleLinks.partnersOf(database, changed);
      const names = [...changed, ...partners, ...(this.streams.get(database)?.keys() ?? [])];
      return { database, keys: names.map(keyNamed) };
    });
    yield await this.values.libraries();
    for await (const { database, keys } of this.needsFullCopy
      ? keyPagesOf(source, master)
      : suspects)
      for await (const { inputs } of read(database, keys)) yield* inputs;
  }

  /** Adds the master's function libraries to all groups. */
  async copyLibraries(): Promise<void> {
    for (const batches of this.batches)
      await this.load(await this.values.libraries(), batches, () => null);
    await this.confirm();
  }

  /** Waits until the target has applied everything that was sent. */
  private async confirm(): Promise<void> {
    await Promise.all(this.batches.map((batches) => batches.confirm()));
  }

  /** True if the master lacks more than half of a sample of its keys in the target. */
  async lacksMostKeys(): Promise<boolean> {
    let sampled = 0;
    let lacking = 0;
    for await (const { count, extra } of this.targetPages()) {
      sampled += count;
      lacking += extra.length;
      if (sampled >= sampleKeys) break;
    }
    return 2 * lacking > sampled;
  }

  private async prune(): Promise<void> {
    for await (const { group, database, extra } of this.targetPages())
      await unlink(this.batches[group], database, extra);
  }

  /** Pages of the target's keys in the master's slots: their number, and those that it lacks. */
  private async *targetPages() {
    const { source, master, clients, report } = this.parts;
    for (const [group, client] of clients.entries())
      for (const database of (await keyCounts(client)).keys()) {
        const exists = database === 0 || (await source.hasDatabase(database));
        if (exists) await source.select(database);
        await client.call("SELECT", `${database}`);
        for await (const page of scanKeys(client)) {
          checkStop(report);
          const keys = page.filter((key) => owns(master, key) && !isRecordKey(database, key));
          const asking = exists ? keys.map((key) => ["EXISTS", key]) : [];
          const replies = await source.client.callAll(asking);
          yield { group, database, count: keys.length, extra: keys.filter((_, n) => !replies[n]) };
        }
        if (exists) this.databases.add(database);
      }
  }

  private async copy(database: number, keys: readonly Buffer[]): Promise<void> {
    const { target } = this.parts;
    this.databases.add(database);
    for (const [n, group] of target.groups.entries())
      for (let at = 0; at < keys.length; at += pageKeys) {
        const page = keys.slice(at, at + pageKeys).filter((key) => owns(group, key));
        let startMs = performance.now();
        for await (const batch of this.values.read(database, page)) {
          const streams = await this.store(database, batch, this.batches[n]);
          await this.batches[n].flush();
          this.noteCosts(database, batch, streams, performance.now() - startMs);
          this.parts.progressed();
          startMs = performance.now();
        }
      }
  }

  /** Replaces the batch's keys in the target. @returns the names of the streams among them. */
  private async store(database: number, batch: Batch, batches: Batches): Promise<Set<string>> {
    const streams = new Set<string>();
    const loaded = new Set<string>();
    for (const input of batch.inputs)
      await this.load(input, batches, ({ key, type }) => {
        const name = key.toString("latin1");
        loaded.add(name);
        if (streamTypes.includes(type)) streams.add(name);
        return null;
      });
    this.copied += loaded.size;
    const absent = batch.keys
      .map(({ key }) => key)
      .filter((key) => !loaded.has(key.toString("latin1")) && !isRecordKey(database, key));
    if (database < this.parts.target.databaseCount) await unlink(batches, database, absent);
    return streams;
  }

  private async load(input: RdbInput, batches: Batches, loaded: LoaderOptions["loaded"]) {
    const { findings, target, report } = this.parts;
    checkStop(report);
    const before = this.copiedBytes;
    const send: Send = (...words) => {
      if (before + input.position >= this.copiedBytes + progressBytes) {
        this.copiedBytes = before + input.position;
        this.parts.progressed();
      }
      return batches.send(...words);
    };
    await new RdbLoader({
      input,
      findings,
      databaseCount: target.databaseCount,
      shiftsExpiries: false,
      takes: () => true,
      send: stoppable(send, report),
      select: batches.select,
      loaded,
    }).run();
    this.copiedBytes = before + input.position;
  }

  /** Divides the duration of a batch among its keys by size. */
  private noteCosts(database: number, { keys }: Batch, found: Set<string>, batchMs: number): void {
    const streams = this.streams.getOrInsertComputed(database, () => new Map<string, number>());
    const allBytes = keys.reduce((sum, { bytes }) => sum + bytes, 1);
    for (const { key, bytes } of keys) {
      const name = key.toString("latin1");
      const copyMs = (batchMs * bytes) / allBytes;
      if (found.has(name)) streams.set(name, copyMs);
      else streams.delete(name);
      if (copyMs >= largeKeyMs)
        this.largeKeys.set(name, { copyMs, restsUntilMs: performance.now() + restFactor * copyMs });
    }
  }
}

async function unlink(batches: Batches, database: number, keys: readonly Buffer[]): Promise<void> {
  if (keys.length === 0) return;
  await batches.select(database);
  for (const key of keys) await batches.send("UNLINK", key);
}
