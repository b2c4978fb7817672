/**
 * Imports from a server or cluster that allows only the commands of ordinary clients, as hosted
 * services do. docs/design/backup.md#the-import explains when its result is exact.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type RetryPolicy, retry } from "../../base/retry.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { sideError } from "../client.ts";
import type { Findings } from "../findings.ts";
import { checkImport, findingsOf, type Plan, prepareTarget, type Records } from "../prepare.ts";
import { type ImportRecord, readRecord } from "../record.ts";
import { checkStop } from "../report.ts";
import { type Shard, withClient } from "../shards.ts";
import { Survey } from "../survey.ts";
import { keyCounts, type Route, retryDeadlineMs, type Target } from "../target.ts";
import { ChangeFeed } from "./feed.ts";
import { FeedGap } from "./follower.ts";
import { deferToOwner, heartbeatMs } from "./ownership.ts";
import { type ScanRequest, ScanSession, type ScanTask } from "./session.ts";
import { readByScan } from "./values.ts";

const retryMs = 1000;
/** The process that asked for the cut-over has this long to see its result. */
const handOverMsMax = 10_000;

/** The record of an unfinished import without PSYNC, if the target has one. */
export async function scanRecordIn(target: Target): Promise<ImportRecord | null> {
  const [route] = target.lanesOf({ slots: null });
  const read = withClient(target.connect(route.group), (client) =>
    readRecord(client, route.recordKey),
  );
  const record = await read;
  return record?.source.startsWith("scan ") ? record : null;
}

class ScanImport implements Plan, ScanTask {
  readonly request: ScanRequest;
  readonly target: Target;
  readonly masters: readonly Shard[];
  readonly route: Route;
  readonly routes: readonly Route[];
  readonly findings: Findings;
  readonly source: string;
  found: ImportRecord | null = null;
  isOwner = false;

  constructor(request: ScanRequest, masters: readonly Shard[], target: Target) {
    this.request = request;
    this.masters = masters;
    this.target = target;
    this.routes = target.lanesOf({ slots: null });
    [this.route] = this.routes;
    this.findings = findingsOf(request, target);
    this.source = `scan ${request.source.host}:${request.source.port}`;
  }

  continues([record]: Records): boolean {
    return record?.source === this.source;
  }

  async survey(): Promise<Survey> {
    const { target, findings, request, masters } = this;
    const survey = new Survey(target, findings, request.report);
    await survey.run(async () => {
      for (const master of masters)
        await readByScan(master, findings, (input) => survey.readKeys(input, master));
    });
    return survey;
  }

  /** Tells the operator how changes will be found. @returns false if they will not. */
  async probeFeeds(): Promise<boolean> {
    const { masters, request } = this;
    const kinds = new Set<string | undefined>();
    for (const master of masters) {
      const feed = await ChangeFeed.open(master, request.owner);
      feed?.client.close();
      kinds.add(feed?.kind);
    }
    const changes = kinds.has(undefined)
      ? "the source reports no changes, so writes must stay stopped during the whole copy"
      : `following changes through ${[...kinds].join(" and ")}`;
    request.report.note(`reading the keys with SCAN; ${changes}`);
    return !kinds.has(undefined);
  }

  async run(): Promise<number> {
    const { request, target, route } = this;
    const { report } = request;
    let record = request.filled === "flush" ? null : await scanRecordIn(target);
    if (record?.source !== this.source) record = null;
    if (record?.phase === "finishing")
      report.note("an earlier command has made the cut-over, so later writes are not copied");
    if (record !== null) record = await deferToOwner(target, route, request, record);
    if (record?.phase !== "finishing") {
      if (!(await this.probeFeeds()) && !request.finishes)
        throw new StrongroomError("IMPORT_NO_CHANGE_FEED");
      [this.found] = await prepareTarget(this);
      await this.follow();
    } else if (record.isInexact)
      this.findings.alters("the import that followed the source has listed data that differs");
    report.note("the target has all changes from the source");
    if (this.isOwner && !request.finishes) await this.awaitFinisher();
    // A repeated command finds the import only by its first record.
    await target.deleteRecords(this.routes.slice(1), report);
    await target.deleteRecords([route], report);
    const counts = (await target.each(keyCounts)).flatMap((each) => [...each.values()]);
    return counts.reduce((sum, keys) => sum + keys, 0);
  }

  /** Runs sessions until one of them finishes. */
  private async follow(): Promise<void> {
    const { report } = this.request;
    let session: ScanSession;
    let hasWorked = false;
    const policy: RetryPolicy = {
      backoff: retryMs,
      retryIf: (error, { failingMs }) => {
        const isFailure = isStrongroomError(error, "IMPORT_SOURCE_FAILED", "IMPORT_TARGET_FAILED");
        // During a failover, a server that has worked may refuse connections or commands.
        hasWorked ||= session.isLost || error instanceof FeedGap;
        const hasMoved = error instanceof FeedGap || isStrongroomError(error, "IMPORT_SLOTS_MOVED");
        return (hasMoved || (isFailure && hasWorked)) && failingMs <= retryDeadlineMs;
      },
      onRetry: (error, { count }) => {
        if (count === 1) report.note(`${error.message}: all keys will be copied again`);
      },
    };
    await retry(keepAliveTime, policy, (progressed) => {
      session = new ScanSession(this);
      checkStop(report);
      return session.run(() => {
        hasWorked = true;
        progressed();
      });
    }).catch((error) => {
      throw error instanceof FeedGap ? sideError("source", error.message) : error;
    });
  }

  /** The process that asked for the cut-over deletes the record once it has seen the result. */
  private async awaitFinisher(): Promise<void> {
    for (let waitedMs = 0; waitedMs < handOverMsMax; waitedMs += heartbeatMs) {
      if ((await scanRecordIn(this.target)) === null) return;
      await delay(heartbeatMs);
    }
  }
}

/** @returns the number of keys in the target, or 0 after a check. @throws IMPORT_* errors. */
export async function importByScan(
  request: ScanRequest,
  masters: readonly Shard[],
  target: Target,
) {
  const task = new ScanImport(request, masters, target);
  if (!request.checks) return task.run();
  await task.probeFeeds();
  await checkImport(task);
  return 0;
}
