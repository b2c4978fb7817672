// Goal: a running import is not taken for dead because the target is slow to apply its heartbeat.
// Method: a target that answers reads at once, but keeps the heartbeat queued until the next write.
import { expect, test } from "vitest";
import { type ImportRecord, recordText } from "../record.ts";
import type { ImportRequest } from "../report.ts";
import type { Route, Target } from "../target.ts";
import { deferToOwner } from "./ownership.ts";

test("ownership: a queued heartbeat prevents a takeover", { tags: "slow" }, async () => {
  const record: ImportRecord = {
    source: "scan source:6379",
    phase: "loading",
    owner: "first",
    position: 1,
    database: 0,
    stream: "",
  };
  let stored = recordText(record);
  const queued = [recordText({ ...record, position: 2 })];
  const call = async (command: string, _key: string, text: string, _if: string, old: Buffer) => {
    if (command === "GET") return Buffer.from(stored);
    stored = queued.pop() ?? stored;
    if (String(old) !== stored) return null;
    stored = text;
    return "OK";
  };
  const resuming: Target["resuming"] = async (_group, _report, work) => {
    await work({ call } as never, false);
  };
  const request = { owner: "second", report: { stopping: false } } as ImportRequest;
  const route = { recordKey: "record" } as Route;
  const deferring = deferToOwner(
    { resuming } as Target,
    route,
    { ...request, finishes: false },
    record,
  );
  await expect(deferring).rejects.toMatchObject({ code: "IMPORT_TAKEN_OVER" });
});
