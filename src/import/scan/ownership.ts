/**
 * Coordinates the processes of an import without PSYNC through its progress record. Only the
 * process that follows the source knows which keys have changed, so `--finish` in another terminal
 * asks that process to finish instead of taking over. The record's position is its heartbeat.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
import type { RedisClient } from "../client.ts";
import { type ImportRecord, parseRecord, readRecord, recordText } from "../record.ts";
import { checkStop, type ImportRequest } from "../report.ts";
import { type Route, type Target, takenOver } from "../target.ts";

export const heartbeatMs = 200;
/** If a record does not change for this long, its process has ended. */
const stallMsMax = 5000;
/** The time at which a write checks whether the target is only slow. */
const stallProbeMs = 4000;

/** A process that has asked for the cut-over has ended if it misses this many heartbeats. */
const missedBeatsMax = 50;
/** It skips some heartbeats, because each renewal aborts one of the owner's transactions. */
const renewalBeats = 10;

/** Replaces another process's record atomically. `change` may be called several times. */
export async function updateRecord(
  client: RedisClient,
  { recordKey }: Pick<Route, "recordKey">,
  change: (present: ImportRecord | null) => ImportRecord,
): Promise<ImportRecord> {
  for (;;) {
    const text = (await client.call("GET", recordKey)) as Buffer | null;
    const record = change(parseRecord(text));
    const condition = text === null ? ["NX"] : ["IFEQ", text];
    if (await client.call("SET", recordKey, recordText(record), ...condition)) return record;
  }
}

/**
 * The process that is waiting for the cut-over. Hazard: after it was killed, the operator may let
 * the application write again, so its request must not end the import much later.
 */
export function finisherOf({ finisher, finisherPosition = 0, position }: ImportRecord) {
  return position - finisherPosition <= missedBeatsMax ? finisher : undefined;
}

function requireRecord(record: ImportRecord | null): ImportRecord {
  if (record === null) throw takenOver();
  return record;
}

/** Makes, renews or withdraws the request for the cut-over. */
function changeRequest(client: RedisClient, route: Route, change: Pick<ImportRecord, "finisher">) {
  return updateRecord(client, route, (found) => {
    const present = requireRecord(found);
    return { ...present, ...change, finisherPosition: present.position };
  });
}

/** Polls the record. Returns it once `isDone` accepts it, or once its process has ended. */
async function watchRecord(
  client: RedisClient,
  route: Route,
  { report, owner }: ImportRequest,
  isDone: (record: ImportRecord) => boolean,
): Promise<ImportRecord> {
  for (let last = -1, stalledMs = 0; ; stalledMs += heartbeatMs / 2) {
    // A busy target may answer reads while the heartbeat is queued. A write waits behind it.
    const record = await (stalledMs === stallProbeMs
      ? updateRecord(client, route, requireRecord)
      : readRecord(client, route.recordKey));
    if (record === null) throw takenOver();
    if (record.position !== last) stalledMs = 0;
    last = record.position;
    if (record.phase === "finishing" || isDone(record) || stalledMs >= stallMsMax) return record;
    const { finisher, finisherPosition = 0, position } = record;
    if (finisher === owner && position - finisherPosition >= renewalBeats)
      await changeRequest(client, route, {});
    checkStop(report);
    await delay(heartbeatMs / 2);
  }
}

/**
 * Leaves the work to the process that owns the record, if that process is still running.
 * @returns the latest record. Unless its phase is "finishing", the caller must take over.
 * @throws IMPORT_SOURCE_CHANGES if the owner cannot finish; IMPORT_TAKEN_OVER if the request is
 *   only to follow the source.
 */
export async function deferToOwner(
  target: Target,
  route: Route,
  request: ImportRequest & { readonly finishes: boolean },
  found: ImportRecord,
): Promise<ImportRecord> {
  const { owner, report, finishes } = request;
  let record = found;
  const isAnswered = ({ finisher, status = "" }: ImportRecord): boolean => {
    report.progress(`waiting for the running import: ${status}`);
    return finisher === undefined;
  };
  await target.resuming(route.group, report, async (client) => {
    if (!finishes) {
      record = await watchRecord(client, route, request, (now) => now.position !== found.position);
      if (record.position !== found.position) throw takenOver();
      return;
    }
    await changeRequest(client, route, { finisher: owner });
    record = await watchRecord(client, route, request, isAnswered).catch(async (error) => {
      // Nobody would learn the result, and the application may resume its writes.
      if (report.stopping) await changeRequest(client, route, { finisher: undefined });
      throw error;
    });
    if (record.phase !== "finishing" && record.finisher === undefined)
      throw new StrongroomError("IMPORT_SOURCE_CHANGES", record.status);
  });
  return record;
}
