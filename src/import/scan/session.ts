/**
 * One uninterrupted run of an import without PSYNC: it connects to all masters, copies their keys,
 * and follows them until the cut-over. After any lost connection, a new session starts over.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Word } from "../../resp/requests.ts";
import type { Endpoint, RedisClient } from "../client.ts";
import type { Findings } from "../findings.ts";
import { copyIndexes } from "../indexes/copy.ts";
import { ChangesTarget } from "../live/changes-target.ts";
import { type ImportRecord, readRecord } from "../record.ts";
import { checkStop, type ImportRequest, mebibytes, SharedReport } from "../report.ts";
import { mastersOf, type Shard } from "../shards.ts";
import { keyCounts, type Route, type Target, takenOver, together } from "../target.ts";
import { checkMasters, cutOver, forAll, quietMs, replaceLibraries } from "./cut-over.ts";
import { ChangeFeed } from "./feed.ts";
import { ScanFollower } from "./follower.ts";
import { finisherOf, heartbeatMs } from "./ownership.ts";
import { ScanSource } from "./source.ts";
import { GroupWriter } from "./writer.ts";

const copyIntervalMs = 100;
const checkIntervalMs = 1000;

export interface ScanRequest extends ImportRequest {
  readonly source: Endpoint;
  /** True to finish as soon as the target has all keys. */
  readonly finishes: boolean;
}

/** What all sessions of a process share. */
export interface ScanTask {
  readonly request: ScanRequest;
  readonly target: Target;
  /** One per group. The first record has the progress, and the others only name the owner. */
  readonly routes: readonly Route[];
  /** The first record, when this process decided to replace its owner. */
  readonly found: ImportRecord | null;
  readonly findings: Findings;
  /** Identifies the source in the record. */
  readonly source: string;
  /** True once this process has written the record. */
  isOwner: boolean;
}

export class ScanSession {
  /** True if a connection has failed, in which case another session may succeed. */
  isLost = false;
  private readonly task: ScanTask;
  private readonly report: SharedReport;
  private readonly clients: RedisClient[] = [];
  private readonly followers: ScanFollower[] = [];
  /** One per group, once the records have been claimed. */
  private readonly writers: GroupWriter[] = [];
  private phase: ImportRecord["phase"] = "loading";
  private status = "connecting to the source";
  /** The other process that has asked this one to finish. */
  private finisher: string | undefined;

  constructor(task: ScanTask) {
    this.task = task;
    this.report = new SharedReport(task.request.report);
  }

  /**
   * Returns when the target equals the source and the record's phase is "finishing".
   * @param copied - Called when all keys have been copied once.
   * @throws FeedGap, IMPORT_* errors.
   */
  async run(copied: () => void): Promise<void> {
    const { report, task } = this;
    assert(this.clients.length === 0, "a session is run twice");
    try {
      const [route] = task.routes;
      const keeper = await this.connect(route.group);
      // The import may have been ended because the source no longer responds.
      const record = await readRecord(keeper, route.recordKey);
      if (task.isOwner && record?.owner !== task.request.owner) throw takenOver();
      for (const master of await mastersOf(task.request.source)) await this.addFollower(master);
      await this.claim(keeper);
      await together([this.work(copied), this.beat()], () => report.stop());
      assert(this.phase === "finishing", "a session has ended without a cut-over");
    } finally {
      this.isLost = this.clients.some(({ isLost }) => isLost);
      for (const client of this.clients) client.close();
    }
  }

  private async connect(group: Shard): Promise<RedisClient> {
    const client = await this.task.target.connect(group);
    this.clients.push(client);
    // Some are idle until the cut-over, which would copy everything again if one had timed out.
    client.keepAlive();
    return client;
  }

  private async addFollower(master: Shard): Promise<void> {
    const { target, findings, request } = this.task;
    const feed = await ChangeFeed.open(master, request.owner);
    if (feed !== null) this.clients.push(feed.client);
    const source = await ScanSource.open(master.endpoint);
    this.clients.push(source.client);
    const clients: RedisClient[] = [];
    for (const group of target.groups) clients.push(await this.connect(group));
    const progressed = () => this.showProgress();
    const write = (group: number, database: number, commands: readonly Word[][]) =>
      this.writers[group].write(database, commands);
    const parts = { master, source, feed, target, clients, write, findings, progressed };
    this.followers.push(await ScanFollower.start({ ...parts, report: this.report }));
  }

  private async claim(keeper: RedisClient): Promise<void> {
    const { task, followers } = this;
    const { owner, finishes } = task.request;
    const stream = followers.map(({ first }) => first.runId).join();
    await this.checkRestart(keeper, stream);
    const [route, ...others] = task.routes;
    const common = { source: task.source, isExclusive: true, owner, database: 0, stream };
    const first = await ChangesTarget.begin(keeper, route, async (present) => {
      const expected = task.isOwner ? owner : task.found?.owner;
      if (present?.owner !== owner && present?.owner !== expected) throw takenOver();
      // Another import may have finished since the checks, and the application be using its keys.
      for (const client of present === null ? [keeper, ...followers[0].parts.clients.slice(1)] : [])
        if ((await keyCounts(client)).size > 0) throw takenOver();
      this.finisher = task.isOwner ? present?.finisher : undefined;
      if (!finishes && !this.finisher && followers.some(({ parts }) => parts.feed === null))
        throw new StrongroomError("IMPORT_NO_CHANGE_FEED");
      const position = (present?.position ?? 0) + 1;
      const { phase, finisher } = this;
      const asked = { finisher, finisherPosition: position };
      return { ...common, phase, position, ...asked };
    });
    task.isOwner = true;
    this.writers.push(new GroupWriter(first));
    for (const other of others) {
      const target = await ChangesTarget.begin(await this.connect(other.group), other, async () => {
        await first.checkOwner();
        return { ...common, phase: "following", position: 0 };
      });
      this.writers.push(new GroupWriter(target));
    }
  }

  /**
   * Hazard: if a master has restarted without its data, the target may have the only copy. Running
   * clients create new keys at once, so such a master need not be empty.
   * @param stream - The run ids of the masters.
   */
  private async checkRestart(keeper: RedisClient, stream: string): Promise<void> {
    const earlier = await readRecord(keeper, this.task.routes[0].recordKey);
    if (earlier === null || earlier.stream === stream) return;
    for (const follower of this.followers)
      if (await follower.lacksMostKeys())
        throw new StrongroomError("IMPORT_CHANGES_MISSING", "it now lacks most of its keys");
  }

  /** Updates the record. @throws IMPORT_TAKEN_OVER if it belongs to another process. */
  private update(change: (present: ImportRecord) => Partial<ImportRecord>) {
    return this.writers[0].update((present) => {
      const { status } = this;
      return { ...present, position: present.position + 1, status, ...change(present) };
    });
  }

  private async beat(): Promise<void> {
    while (this.phase !== "finishing") {
      checkStop(this.report);
      const record = await this.update((present) =>
        present.phase === "finishing" ? {} : { phase: this.phase, finisher: finisherOf(present) },
      ).catch((error) => {
        // The process that asked for the cut-over may have deleted the record already.
        if (this.phase !== "finishing") throw error;
      });
      this.finisher = record?.finisher;
      await delay(heartbeatMs);
    }
  }

  private async work(copied: () => void): Promise<void> {
    assert(this.task.isOwner, "keys are copied before the record is claimed");
    const { followers, report } = this;
    // Without a feed, only a copy during the cut-over counts.
    if (followers.every(({ parts }) => parts.feed !== null)) {
      await this.load();
      copied();
    }
    for (let checkedMs = performance.now(); !(await this.finishOnRequest());) {
      checkStop(report);
      await Promise.all([
        delay(copyIntervalMs),
        forAll(followers, (one) => one.copyChanges(false)),
      ]);
      if (performance.now() - checkedMs < checkIntervalMs) continue;
      await forAll(followers, (follower) => follower.check().then(() => follower.testFeed()));
      await checkMasters(followers);
      checkedMs = performance.now();
      this.showProgress(true);
    }
  }

  private async load(): Promise<void> {
    const { followers, report } = this;
    await replaceLibraries(followers);
    await forAll(followers, (follower) => follower.copyAll());
    await this.copyIndexes();
    this.phase = "following";
    report.note(`loaded ${this.sum("copied")} keys; the target follows the source`);
    report.note(`--finish will need the writes to pause for ${this.pauseText()}`);
  }

  /** @returns true if the import has finished. */
  private async finishOnRequest(): Promise<boolean> {
    assert(this.phase !== "finishing", "the import continues after its cut-over");
    const { request, findings } = this.task;
    if (!request.finishes && this.finisher === undefined) return false;
    this.status = "checking that the writes have stopped, and copying the last changes";
    this.report.note(this.status);
    const isQuiet = await cutOver(this.followers, { ...request, report: this.report });
    if (!isQuiet && request.finishes) throw new StrongroomError("IMPORT_SOURCE_CHANGES");
    if (isQuiet) await this.copyIndexes();
    const { isInexact } = findings;
    const record = await this.update(({ finisher }) =>
      isQuiet && (request.finishes || finisher !== undefined)
        ? { phase: "finishing", isInexact }
        : { finisher: undefined },
    );
    this.finisher = record.finisher;
    if (record.phase === "finishing") this.phase = record.phase;
    else if (this.followers.some(({ parts }) => parts.feed === null))
      throw new StrongroomError("IMPORT_NO_CHANGE_FEED");
    else this.report.note("the import was not finished, and still follows the source");
    return record.phase === "finishing";
  }

  private copyIndexes(): Promise<void> {
    const { target, findings } = this.task;
    const masters = this.followers.map(({ parts }) => parts.master);
    return copyIndexes({ masters, target, findings }, this.report);
  }

  private sum(count: "copied" | "copiedBytes" | "waiting"): number {
    return this.followers.reduce((sum, follower) => sum + follower[count], 0);
  }

  private pauseText(): string {
    const settleMs = Math.max(...this.followers.map((follower) => follower.settleMs));
    const passes = this.followers.some(({ first }) => first.calls === null) ? 2 : 1;
    return `about ${Math.ceil((passes * (quietMs + settleMs) + 2 * heartbeatMs) / 1000)} s`;
  }

  /** @param withPause - The estimate visits all streams, so it is not made for every batch. */
  private showProgress(withPause = false): void {
    const copied = `${this.sum("copied")} keys`;
    if (this.phase === "loading")
      this.status = `loading: ${copied}, ${mebibytes(this.sum("copiedBytes"))}`;
    else if (withPause) {
      const state = `${copied} copied, ${this.sum("waiting")} waiting`;
      this.status = `following the source: ${state}; expected pause ${this.pauseText()}`;
    } else return;
    this.report.progress(this.status);
  }
}
