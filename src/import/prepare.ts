/**
 * Checks and empties the target at the start of an import. Hazard: if the source were rejected
 * later, the operator would have lost the target's data for nothing, so all checks come first.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../base/errors.ts";
import { memoryBytesFor } from "../base/memory-budget.ts";
import type { RedisClient } from "./client.ts";
import { Findings } from "./findings.ts";
import { FencedFlush } from "./flush.ts";
import { readIndexes } from "./indexes/copy.ts";
import { type ImportRecord, readRecord } from "./record.ts";
import { checkStop, type ImportRequest, mebibytes } from "./report.ts";
import { readSeriesSettings } from "./series-settings.ts";
import type { Shard } from "./shards.ts";
import type { Survey } from "./survey.ts";
import { keyCounts, type Route, type Target, takenOver, together } from "./target.ts";
import { listMissingCommands, warnOfOtherMode } from "./usage.ts";

/** An import that is loading keys updates its record about once per second. */
export const quietMs = 2500;

const cacheFactor = 1.5;
/** The disk holds the write-ahead log, and up to twice the data until compaction has run. */
const diskBytes = 256 << 20;
const diskFactor = 2.5;

/** One per route, or null for a route without a record. */
export type Records = readonly (ImportRecord | null)[];

export interface Plan {
  readonly request: ImportRequest;
  readonly target: Target;
  readonly routes: readonly Route[];
  readonly findings: Findings;
  /** The servers of a running source. */
  readonly masters?: readonly Shard[];
  /** True if the import can resume from these records, at least one of which exists. */
  continues(records: Records): boolean;
  /** Reads the whole source, or returns the result of an earlier pass. */
  survey(): Promise<Survey>;
}

interface GroupState {
  /** Includes the progress records. */
  readonly keys: number;
  readonly libraries: number;
  readonly usedBytes: number;
  /** The value is 0 if there is none. */
  readonly limitBytes: number;
  readonly policy: string;
  /** The keys and pages in the index, and their limit. */
  readonly records: number;
  readonly recordsMax: number;
  readonly diskFreeBytes: number;
}

export function findingsOf(request: ImportRequest, target: Target): Findings {
  const findings = new Findings(request.report, request.skips, request.checks);
  findings.isSourceRunning = "source" in request;
  findings.valueBytesMax = target.valueBytesMax;
  findings.storesSeries = target.storesSeries;
  findings.hasSeveralGroups = target.hasSeveralGroups;
  return findings;
}

async function stateOf(client: RedisClient): Promise<GroupState> {
  const info = String(await client.call("INFO", "memory", "persistence"));
  const field = (name: string) => new RegExp(`^${name}:(\\S+)`, "m").exec(info)?.[1];
  const [libraries] = await client.exchange([["FUNCTION", "LIST"]]);
  return {
    keys: [...(await keyCounts(client)).values()].reduce((sum, keys) => sum + keys, 0),
    libraries: Array.isArray(libraries) ? libraries.length : 0,
    usedBytes: Number(field("used_memory") ?? 0),
    limitBytes: Number(field("maxmemory") ?? 0),
    policy: field("maxmemory_policy") ?? "noeviction",
    records: Number(field("index_records") ?? 0),
    recordsMax: Number(field("index_records_max") ?? Infinity),
    diskFreeBytes: Number(field("disk_free_bytes") ?? Infinity),
  };
}

async function recordsOf({ target, routes }: Plan): Promise<Records> {
  const records: (ImportRecord | null)[] = routes.map(() => null);
  await target.each(async (client, group) => {
    for (const [n, route] of routes.entries())
      if (route.group === group) records[n] = await readRecord(client, route.recordKey);
  });
  return records;
}

/** @throws IMPORT_TAKEN_OVER if another process is currently loading keys. */
async function quietRecords(plan: Plan): Promise<Records> {
  const records = await recordsOf(plan);
  if (!records.some((record) => record?.phase === "loading")) return records;
  await delay(quietMs);
  if (JSON.stringify(await recordsOf(plan)) !== JSON.stringify(records)) throw takenOver();
  return records;
}

function filledError({ request }: Plan, states: readonly GroupState[], records: Records) {
  const recordCount = records.filter((record) => record !== null).length;
  const count = states.reduce((sum, { keys }) => sum + keys, -recordCount);
  if (request.filled === "flush") return null;
  if (recordCount === 0 && (request.filled === "merge" || count === 0)) return null;
  const more =
    recordCount === 0 ? "" : ", and another import is unfinished (--without-source ends it)";
  return new StrongroomError("IMPORT_TARGET_FILLED", `${count} keys${more}`);
}

function evictionError(states: readonly GroupState[]): StrongroomError | null {
  const found = states.find(({ limitBytes, policy }) => limitBytes > 0 && policy !== "noeviction");
  if (found === undefined) return null;
  return new StrongroomError(
    "IMPORT_TARGET_LIMITED",
    `it evicts keys under the policy ${found.policy}`,
  );
}

function sizeError({ request }: Plan, states: readonly GroupState[], { bytes }: Survey) {
  for (const [n, { usedBytes, limitBytes }] of states.entries()) {
    const needed = bytes[n] + (request.filled === "merge" ? usedBytes : 0);
    if (limitBytes === 0 || needed <= limitBytes) continue;
    const detail = `the data needs about ${mebibytes(needed)} of ${mebibytes(limitBytes)}`;
    return new StrongroomError("IMPORT_TARGET_LIMITED", `${detail}, so it would reply with OOM`);
  }
  return null;
}

function memoryError({ request }: Plan, states: readonly GroupState[], survey: Survey) {
  for (const [n, { records, recordsMax }] of states.entries()) {
    const needed = survey.records[n] + (request.filled === "merge" ? records : 0);
    const detail = `about ${needed} keys and pages, and its memory has room for ${recordsMax}`;
    if (needed > recordsMax) return new StrongroomError("IMPORT_TARGET_TOO_SMALL", detail);
  }
  return null;
}

/** Only `--check` reports this, because a node with `--compress` may need much less. */
function diskError({ request }: Plan, states: readonly GroupState[], { bytes }: Survey) {
  for (const [n, { usedBytes, diskFreeBytes }] of states.entries()) {
    const free = diskFreeBytes + (request.filled === "merge" ? 0 : usedBytes);
    const detail = `${mebibytes(bytes[n])} uncompressed, and ${mebibytes(free)} of free disk`;
    if (bytes[n] > free) return new StrongroomError("IMPORT_TARGET_TOO_SMALL", detail);
  }
  return null;
}

const present = (errors: readonly (StrongroomError | null)[]): StrongroomError[] =>
  errors.filter((error) => error !== null);

function refuse(...errors: (StrongroomError | null)[]): void {
  for (const error of present(errors)) throw error;
}

/**
 * Returns the records if the import can resume. Otherwise it prepares the target for a new import
 * and returns nulls.
 * @throws IMPORT_TARGET_FILLED, IMPORT_TARGET_LIMITED, IMPORT_TAKEN_OVER, and source errors.
 */
export async function prepareTarget(plan: Plan): Promise<Records> {
  const { target, request, findings } = plan;
  const flushes = request.filled === "flush";
  const records = await quietRecords(plan);
  using connections = new DisposableStack();
  const fences: FencedFlush[] = [];
  for (const group of flushes ? target.groups : []) {
    const client = connections.adopt(await target.connect(group), (one) => one.close());
    client.keepAlive();
    fences.push(await FencedFlush.begin(client, plan.routes, group));
  }
  const states = await target.each(stateOf);
  await readIndexes(plan.masters ?? [], findings);
  await readSeriesSettings(plan.masters ?? [], findings);
  refuse(evictionError(states), findings.refusal());
  if (!flushes && records.some(Boolean) && plan.continues(records)) return records;
  refuse(filledError(plan, states, records));
  const loses = flushes && states.some(({ keys, libraries }) => keys + libraries > 0);
  if (loses || states.some(({ limitBytes }) => limitBytes > 0)) {
    const survey = await plan.survey();
    refuse(findings.refusal(), sizeError(plan, states, survey), memoryError(plan, states, survey));
  }
  if (!loses) return records.map(() => null);
  checkStop(request.report);
  const commands = [["FLUSHALL"], ["FUNCTION", "FLUSH"]];
  await together(
    fences.map((fence) => fence.run(commands)),
    () => {},
  );
  return records.map(() => null);
}

/** A generous estimate of the resources of each node. */
function needsOf({ bytes, records }: Survey): string {
  const largest = Math.max(...bytes);
  const leastBytes = memoryBytesFor(Math.max(...records));
  const memory = `${mebibytes(leastBytes)} of memory`;
  const cached = `${mebibytes(leastBytes + cacheFactor * largest)} to cache all data`;
  const disk = `${mebibytes(diskBytes + diskFactor * largest)} of disk`;
  return `each node needs about ${disk} and at least ${memory}, or ${cached}`;
}

/**
 * Lists everything that would prevent an import, without changing anything. @throws
 * IMPORT_CHECK_FAILED
 */
export async function checkImport(plan: Plan): Promise<void> {
  const { target, request, findings } = plan;
  const survey = await plan.survey();
  await survey.run(() => readIndexes(plan.masters ?? [], findings));
  await readSeriesSettings(plan.masters ?? [], findings);
  const records = await recordsOf(plan);
  const states = await target.each(stateOf);
  const continues = records.some(Boolean) && plan.continues(records);
  const missing = await listMissingCommands(plan.masters ?? [], target, request.report);
  if (plan.masters !== undefined) await warnOfOtherMode(plan.masters[0], target, request.report);
  const shortages = present(
    [sizeError, memoryError, diskError].map((of) => of(plan, states, survey)),
  );
  const obstacles = present([
    findings.refusal(),
    missing === 0 || request.skips ? null : new StrongroomError("IMPORT_COMMANDS_MISSING"),
    continues ? null : filledError(plan, states, records),
    evictionError(states),
    ...shortages,
  ]);
  const size = mebibytes(survey.bytes.reduce((sum, bytes) => sum + bytes));
  const commands = survey.commands === 0 ? "" : `, then ${survey.commands} commands`;
  const highest = `the highest database is ${survey.highestDatabase}`;
  request.report.note(`the source has ${survey.keys} keys of about ${size}${commands}; ${highest}`);
  request.report.note(needsOf(survey));
  if (shortages.length === 0 && states.every(({ recordsMax }) => recordsMax < Infinity))
    request.report.note(
      "the source fits into the target's memory, and onto the disk of its leader",
    );
  for (const obstacle of obstacles) request.report.list(`obstacle: ${obstacle.explain()}`);
  if (obstacles.length > 0)
    throw new StrongroomError("IMPORT_CHECK_FAILED", obstacles.map(({ code }) => code).join(", "));
}
