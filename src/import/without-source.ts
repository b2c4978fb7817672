/**
 * Ends an import whose source is permanently gone. The target keeps what it has received, with the
 * real expiry times. Hazard: this can be interrupted, and neither an earlier process nor a source
 * that returns may then continue the import. The records are therefore disowned first, and deleted
 * last.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { RedisClient } from "./client.ts";
import { type Findings, keyText } from "./findings.ts";
import { restoreExpiries } from "./live/restore-expiries.ts";
import { placeOf } from "./live/suspect-keys.ts";
import { findingsOf, quietMs } from "./prepare.ts";
import { type ImportRecord, isRecordKey, readRecord } from "./record.ts";
import { checkStop, type ImportRequest, type Report } from "./report.ts";
import { updateRecord } from "./scan/ownership.ts";
import { scanKeys } from "./scan/source.ts";
import type { Shard } from "./shards.ts";
import { Target, takenOver } from "./target.ts";

/** Only the source could say how many masters it had, and therefore how the records are named. */
async function findRecords(client: RedisClient, report: Report): Promise<string[]> {
  const found = new Map<string, ImportRecord>();
  let seen = 0;
  for await (const keys of scanKeys(client)) {
    checkStop(report);
    for (const key of keys.filter((one) => isRecordKey(0, one)).map(String)) {
      const record = await readRecord(client, key);
      if (record !== null) found.set(key, record);
    }
    seen += keys.length;
    report.progress(`looking for the import's records: ${seen} keys checked`);
  }
  // A process that is still loading keys must not be stopped halfway.
  const loading = [...found].filter(([, { phase }]) => phase === "loading");
  if (loading.length > 0) await delay(quietMs);
  for (const [key, { position }] of loading)
    if ((await readRecord(client, key))?.position !== position) throw takenOver();
  return [...found.keys()];
}

function listGaps(record: ImportRecord, findings: Findings): void {
  const { phase, partial, suspectKeys = [], unconfirmed = [], isInexact } = record;
  if (phase === "loading")
    findings.alters("incomplete: the copy had not finished, so keys are missing or partial");
  if (partial !== undefined)
    findings.alters("incomplete: only a part of the source's last change was applied");
  if (isInexact) findings.alters("the import has listed data that differs");
  for (const key of [...suspectKeys, ...unconfirmed])
    findings.alters(`unconfirmed: ${keyText(placeOf(key))}: it may differ from the source`);
}

/**
 * @returns false if the target has no unfinished import.
 * @throws IMPORT_TARGET_*, IMPORT_TAKEN_OVER, IMPORT_INTERRUPTED.
 */
export async function endWithoutSource(request: ImportRequest): Promise<boolean> {
  const { report, owner } = request;
  const target = await Target.open(request);
  const findings = findingsOf(request, target);
  const recordKeys = new Map<Shard, string[]>();
  await target.resumingEach(report, async (client, group) =>
    recordKeys.set(group, await findRecords(client, report)),
  );
  if (recordKeys.values().every(({ length }) => length === 0)) return false;
  const disown = (present: ImportRecord | null): ImportRecord => {
    if (present === null) throw takenOver();
    return { ...present, owner, source: "lost" };
  };
  await target.resumingEach(report, async (client, group) => {
    for (const recordKey of recordKeys.get(group) ?? [])
      listGaps(await updateRecord(client, { recordKey }, disown), findings);
  });
  await target.resumingEach(report, (client) => restoreExpiries(client, report));
  await target.resumingEach(report, async (client, group) => {
    for (const key of recordKeys.get(group) ?? []) await client.call("DEL", key);
  });
  return true;
}
