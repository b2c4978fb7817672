/**
 * Imports from a running server, or from all masters of a cluster. It loads all keys, then follows
 * the changes until the operator finishes the import. Each route acts as a replica of its master.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type RetryPolicy, retry } from "../../base/retry.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { RedisClient } from "../client.ts";
import { compare, type Snapshots } from "../compare/compare.ts";
import { FencedFlush } from "../flush.ts";
import { copyIndexes } from "../indexes/copy.ts";
import { loadKeys } from "../load.ts";
import { checkImport, findingsOf, type Plan, prepareTarget, type Records } from "../prepare.ts";
import { RdbInput } from "../rdb/input.ts";
import { type ImportRecord, readRecord, recordText } from "../record.ts";
import { checkStop, type Method, mebibytes, SharedReport } from "../report.ts";
import { importByScan, scanRecordIn } from "../scan/import.ts";
import type { ScanRequest } from "../scan/session.ts";
import { expiryDriftMs, readByScan } from "../scan/values.ts";
import { layoutOf, locate, mastersOf, type Shard, slotsMoved, withClient } from "../shards.ts";
import { Survey } from "../survey.ts";
import { keyCounts, type Route, retryDeadlineMs, Target, takenOver, together } from "../target.ts";
import { beginFinishing, ChangesTarget } from "./changes-target.ts";
import { SourceFollower } from "./follower.ts";
import { restoreExpiries } from "./restore-expiries.ts";
import { ReplicationSource } from "./source.ts";

const retryMs = 1000;
/** If a record does not change for this long, no process is applying changes. */
const stallMsMax = 10_000;

interface LiveRequest extends ScanRequest {
  /** How to read the source. "auto" uses SCAN only if PSYNC is refused, or its data unreadable. */
  readonly method: Method;
}

/** A route, together with its progress. */
interface Flow {
  readonly route: Route;
  readonly master: Shard;
  isLoading: boolean;
  loadedBytes: number;
  commands: number;
  /** The replication lag in bytes, or null if it is unknown. */
  behind: number | null;
}

/** Runs `read` with a snapshot of a master's keys, without following its changes. */
async function withSnapshot(master: Shard, read: (input: RdbInput) => Promise<unknown>) {
  const source = await ReplicationSource.open(master.endpoint);
  try {
    await source.sync(null);
    await source.beginData();
    await read(new RdbInput(source.read));
  } finally {
    source.close();
  }
}

class LiveImport implements Plan {
  readonly request: LiveRequest;
  readonly target: Target;
  readonly routes: readonly Route[];
  readonly findings: Plan["findings"];
  readonly masters: readonly Shard[];
  private readonly flows: readonly Flow[];
  private readonly report: SharedReport;
  /** Identifies the slot layout of both sides in the records. */
  private readonly source: string;
  private keys = 0;
  /** True once the checks have passed, after which the target may have changed. */
  private hasBegun = false;

  constructor(request: LiveRequest, masters: readonly Shard[], target: Target) {
    this.request = request;
    this.target = target;
    this.masters = masters;
    this.findings = findingsOf(request, target);
    this.report = new SharedReport(request.report);
    this.source = `live${layoutOf(masters)}${layoutOf(target.groups)}`;
    const progress = { isLoading: false, loadedBytes: 0, commands: 0, behind: null };
    this.flows = masters.flatMap((master, n) =>
      target.lanesOf(master, n).map((route) => ({ route, master, ...progress })),
    );
    this.routes = this.flows.map(({ route }) => route);
  }

  /**
   * Once one route is finishing, all routes have their changes, and some records may have been
   * deleted.
   */
  continues(records: Records): boolean {
    if (records.some((record) => record?.phase === "finishing"))
      return records.every((record) => record?.source.startsWith("live") ?? true);
    const isOther = records.some(
      (one) => one?.source.startsWith("live ") && one.source !== this.source,
    );
    if (isOther && this.request.filled !== "flush" && !this.request.checks)
      throw slotsMoved("the slots have changed since the import began");
    return records.every((record) => record?.source === this.source && record.phase !== "loading");
  }

  async survey(): Promise<Survey> {
    const { report } = this;
    const survey = new Survey(this.target, this.findings, report);
    report.progress("waiting for the source's keys, to check them");
    const read = (master: Shard) => withSnapshot(master, (input) => survey.readKeys(input, master));
    await survey.run(() => together(this.masters.map(read), () => report.stop()));
    return survey;
  }

  async run(): Promise<number> {
    const { target, flows, report, request } = this;
    const records = await prepareTarget(this);
    this.hasBegun = true;
    if (!records.some((record) => record?.phase === "finishing")) {
      for (const [n, flow] of flows.entries()) flow.isLoading = records[n] === null;
      for (const flow of flows) if (!flow.isLoading) await this.awaitBacklog(flow);
      const tasks = flows.map((flow) => this.runRoute(flow));
      await together(tasks, () => report.stop());
      await this.checkSlots();
      await copyIndexes(this, report);
      await beginFinishing(target, this.routes, request);
      report.note("the target has all changes from the source");
    }
    await target.resumingEach(report, (client) => restoreExpiries(client, report));
    await target.deleteRecords(this.routes, report);
    return this.keys;
  }

  /**
   * A source keeps only a short backlog for new connections, so this process must not take over
   * from one that lags further behind or follows a different source.
   * @throws IMPORT_CHANGES_MISSING if no such process is running.
   */
  private async awaitBacklog({ route, master }: Flow): Promise<void> {
    for (let last = "", stalledMs = 0; ; stalledMs += retryMs) {
      const record = await withClient(this.target.connect(route.group), (client) =>
        readRecord(client, route.recordKey),
      );
      if (record === null) throw takenOver();
      const opening = RedisClient.open(await locate(master, "source"), "source");
      const info = String(
        await withClient(opening, (client) => client.call("INFO", "replication")),
      );
      const first = /^repl_backlog_first_byte_offset:(\d+)/m.exec(info)?.[1] ?? 0;
      // After a failover, INFO shows the previous replication id as the second one.
      const isKnown = info.includes(`:${record.stream}`);
      if (isKnown && Number(first) <= record.position + 1) return;
      if (recordText(record) !== last) {
        last = recordText(record);
        stalledMs = 0;
      }
      if (!isKnown || stalledMs >= stallMsMax) throw new StrongroomError("IMPORT_CHANGES_MISSING");
      this.report.progress("waiting for the running import to catch up");
      await delay(retryMs);
      checkStop(this.report);
    }
  }

  /**
   * Changes from two masters arrive in any order, so keys that moved between them could be lost.
   */
  private async checkSlots(): Promise<void> {
    const [first] = this.masters;
    if (first.slots === null) return;
    const present = await mastersOf(await locate(first, "source"));
    if (layoutOf(present) !== layoutOf(this.masters)) throw slotsMoved("the slots have changed");
  }

  /**
   * Deletes an incomplete first copy, so that another method finds the target empty again.
   * @returns false if the copy was complete. Only the operator may give that up.
   */
  async discardLoaded(): Promise<boolean> {
    const { target, flows, routes, request } = this;
    if (!this.hasBegun) return true;
    if (!flows.some(({ isLoading }) => isLoading)) return false;
    await target.each(async (client, group) => {
      const flush = await FencedFlush.begin(client, routes, group);
      if (flush.owners.some((owner) => owner !== null && owner !== request.owner))
        throw takenOver();
      if (flush.owners.includes(request.owner)) await flush.run([["FLUSHALL"]]);
    });
    return true;
  }

  private async runRoute(flow: Flow): Promise<void> {
    const source = flow.isLoading ? await ReplicationSource.open(flow.master.endpoint) : null;
    try {
      if (source !== null)
        await withClient(this.target.connect(flow.route.group), (client) =>
          this.load(flow, client, source),
        );
      await this.follow(flow, source);
    } finally {
      source?.close();
    }
  }

  private sum(of: (flow: Flow) => number): number {
    return this.flows.reduce((sum, flow) => sum + of(flow), 0);
  }

  private async load(flow: Flow, client: RedisClient, source: ReplicationSource): Promise<void> {
    const { report, findings } = this;
    const { route } = flow;
    report.progress("waiting for the source's keys");
    const { stream, position } = await source.sync(null);
    const record: ImportRecord = {
      source: this.source,
      phase: "loading",
      isExclusive: true,
      owner: this.request.owner,
      position: 0,
      database: 0,
      stream,
    };
    const finishData = await source.beginData();
    const target = await ChangesTarget.begin(client, route, async (present) => {
      // Another import may have begun, or even finished, while the source prepared its snapshot.
      const isFilled = route.source.slots === null && (await keyCounts(client)).size > 0;
      if (present !== null || isFilled) throw takenOver();
      return record;
    });
    const input = new RdbInput(source.read);
    const { streamDatabase: database } = await loadKeys({
      target,
      input,
      report,
      findings,
      shiftsExpiries: true,
      counted: () => this.keys++,
      progress: () => {
        flow.loadedBytes = input.position;
        return `loading: ${this.keys} keys, ${mebibytes(this.sum((each) => each.loadedBytes))}`;
      },
    });
    await finishData(input);
    target.record = { ...record, phase: "following", position, database };
    await target.save();
    source.report(position);
    flow.isLoading = false;
    if (this.flows.some(({ isLoading }) => isLoading)) return;
    await copyIndexes(this, report);
    report.note(`loaded ${this.keys} keys; the target follows the source`);
  }

  /** Follows the source, and resumes after a restart or failover of the target. */
  private async follow(flow: Flow, source: ReplicationSource | null): Promise<void> {
    const { owner } = this.request;
    const { route } = flow;
    let client = await this.target.connect(route.group);
    let isFirst = true;
    let isLost = false;
    const policy: RetryPolicy = {
      backoff: retryMs,
      retryIf: (_, { failingMs }) => isLost && failingMs <= retryDeadlineMs,
      onRetry: (_, { count }) => {
        isFirst = false;
        if (count === 1) this.report.note("lost the connection to the target; retrying");
      },
    };
    await retry(keepAliveTime, policy, async (progressed) => {
      isLost = false;
      if (!isFirst) {
        checkStop(this.report);
        // If the target is still unreachable, the claim below fails on the old connection.
        client = await this.target.connect(route.group).catch(() => client);
      }
      try {
        const target = await ChangesTarget.claim(client, route, (present) => {
          // After a load, `source` continues at this process's position, not at another one's.
          const isTaken = (!isFirst || source !== null) && present.owner !== owner;
          if (isTaken || present.phase !== "following") throw takenOver();
          const { suspectKeys = [], unconfirmed = [] } = present;
          return {
            ...present,
            owner,
            suspectKeys: [...suspectKeys, ...unconfirmed],
            unconfirmed: [],
          };
        });
        progressed();
        await this.followerOf(flow, target).run(isFirst ? source : null);
      } finally {
        isLost = client.isLost;
        source?.close();
        client.close();
      }
    });
  }

  private followerOf(flow: Flow, target: ChangesTarget): SourceFollower {
    const { report, findings, flows } = this;
    return new SourceFollower({
      master: flow.master,
      target,
      findings,
      finishes: this.request.finishes,
      report,
      looked: (commands, behind) => {
        flow.commands += commands;
        flow.behind = behind;
        if (flows.some(({ isLoading }) => isLoading)) return;
        const isKnown = flows.every((each) => each.behind !== null);
        if (!isKnown && behind !== null) return;
        const lag = `${this.sum((each) => each.behind ?? 0)} bytes behind`;
        const state = isKnown ? lag : "the source is not responding";
        report.progress(
          `following the source: ${this.sum((each) => each.commands)} commands, ${state}`,
        );
      },
    });
  }
}

/**
 * Runs `withPsync`, and `withScan` instead if the source refuses to replicate, or sends data in an
 * unknown format. A refusal precedes any change to the target.
 * @param undo - Reverts the changes of `withPsync`, or returns false if they must stay.
 */
async function byMethod<Result>(
  { method, report }: LiveRequest,
  withPsync: () => Promise<Result>,
  withScan: () => Promise<Result>,
  undo = async () => true,
): Promise<Result> {
  if (method === "scan") return withScan();
  try {
    return await withPsync();
  } catch (error) {
    if (method === "psync" || !isStrongroomError(error)) throw error;
    if (error.code === "IMPORT_PSYNC_REFUSED") report.note("the source does not allow PSYNC");
    else if (error.code === "IMPORT_FORMAT_UNKNOWN" && (await undo()))
      report.note(`switching to SCAN, because the source's snapshot contains ${error.detail}`);
    else throw error;
    return withScan();
  }
}

/** @returns the number of keys, or 0 if it is unknown. @throws IMPORT_*. */
export async function importLive(request: LiveRequest): Promise<number> {
  const target = await Target.open(request);
  const masters = await mastersOf(request.source);
  if (masters.length > 1) request.report.note(`the source has ${masters.length} masters`);
  const withScan = () => importByScan(request, masters, target);
  const task = new LiveImport(request, masters, target);
  const withPsync = async (): Promise<number> => {
    if (!request.checks) return task.run();
    await checkImport(task);
    return 0;
  };
  const continuesScan = request.filled !== "flush" && (await scanRecordIn(target)) !== null;
  if (continuesScan) return withScan();
  return byMethod(request, withPsync, withScan, () => task.discardLoaded());
}

/** @returns the number of keys. @throws IMPORT_DIFFERS, and other IMPORT_* errors. */
export async function compareLive(request: LiveRequest): Promise<number> {
  const masters = await mastersOf(request.source);
  const snapshots =
    (readMaster: typeof readByScan): Snapshots =>
    async (read, findings) => {
      request.report.progress("waiting for the source's keys, to compare them");
      for (const master of masters)
        await readMaster(master, findings, (input) => read(input, master));
    };
  const replicated = snapshots((master, _, read) => withSnapshot(master, read));
  return byMethod(
    request,
    () => compare(request, masters, replicated),
    () => compare(request, masters, snapshots(readByScan), expiryDriftMs),
  );
}
