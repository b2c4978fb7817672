// Goal: each problem of a node becomes one alarm in its area, with a remedy.
import { expect, test } from "vitest";
import type { AlarmEvent } from "../../../base/alarm.ts";
import { errorTable, StrongroomError } from "../../../base/errors.ts";
import { NodeDouble, nodeStatus } from "../testing/double.ts";
import { backupAlarms, type Facts, nodeAlarms } from "./alarms.ts";
import { alarmOf, lineOf } from "./problem.ts";

function alarmsOf(change: Partial<Facts["node"]>, events: AlarmEvent[] = []): string[] {
  const double = new NodeDouble();
  const alarmAgesMs = new Map(events.map((event) => [event, 0]));
  const node = { ...double.metrics(), alarmAgesMs, ...change };
  const keys = { keyring: double.keyring(), capability: double.capability() };
  const alarms = nodeAlarms({ node, ...keys, audit: null, groups: null, risks: [] });
  expect(alarms.filter(({ todo }) => todo === "")).toEqual([]);
  return alarms.map(({ area, isCritical }) => `${area}${isCritical ? "!" : ""}`);
}

const failing = (alarm: AlarmEvent, error: StrongroomError, isStuck = false) => ({
  jobFailures: [{ name: "job", problem: error.explain(), alarm, isStuck }],
});

test("alarms: a healthy node has none, and each problem has its own", () => {
  const full = new StrongroomError("LOG_DISK_FULL").explain();
  const haltReason = new StrongroomError("LOG_WRITE_FAILED").explain();
  expect(alarmsOf({}, ["snapshot-received"])).toEqual([]);
  expect(alarmsOf({ status: { ...nodeStatus, writesRefused: full } })).toEqual(["service!"]);
  expect(alarmsOf({ status: { ...nodeStatus, state: "halted", haltReason } })).toEqual([
    "service!",
  ]);
  expect(alarmsOf({ status: { ...nodeStatus, encryption: false } })).toEqual(["encryption!"]);
  expect(alarmsOf({ disk: { freeBytes: 3, reserveBytes: 1 } })).toEqual(["service"]);
  expect(alarmsOf({ stalledVolumes: ["/kek", "/backup"] })).toEqual(["service"]);
  expect(alarmsOf({}, ["volume-stalled"])).toEqual([]);
  const unacknowledgedAlarms = new Map([["backup-damaged", 0] as const]);
  expect(alarmsOf({ unacknowledgedAlarms }, ["rotation-failed"])).toEqual([
    "backup!",
    "encryption",
  ]);
});

test("alarms: corruption is critical until it has been repaired", () => {
  const corruption = [new StrongroomError("STORE_DAMAGED", "a segment").message];
  const repair = failing("store-repair-waits", new StrongroomError("STORE_REPAIR_LIMIT"), true);
  expect(alarmsOf({ corruption })).toEqual(["service!"]);
  expect(alarmsOf({ corruption, ...repair })).toEqual(["service!", "service!"]);
  expect(alarmsOf({}, ["record-damaged", "store-repaired"])).toEqual(["service"]);
});

test("alarms: a token that cannot be renewed is reported before it expires", () => {
  const error = new StrongroomError("KEK_TOKEN_EXPIRING", "5 minutes are left");
  expect(alarmsOf(failing("kek-renewal-failed", error))).toEqual(["encryption"]);
});

test("alarms: a job that fails during a failover is not reported", () => {
  const error = new StrongroomError("LOG_UNREACHABLE");
  const event = "keyring-not-published";
  expect(alarmsOf(failing(event, error), [event])).toEqual([]);
  expect(alarmsOf(failing(event, error, true), [event])).toEqual(["encryption"]);
});

test("alarms: an earlier wait does not return when the node stops for another reason", () => {
  const status = { ...nodeStatus, state: "waiting" } as const;
  expect(alarmsOf({ status }, ["history-forked"])).toEqual(["service!"]);
  expect(alarmsOf({ status }, ["history-forked", "snapshot-waits"])).toEqual(["service"]);
  expect(alarmsOf({ status }, ["history-forked", "halted"])).toEqual([]);
});

test("alarms: a backup is critical once a restore would lack much", () => {
  const problem = new StrongroomError("DESTINATION_UNREACHABLE", "gone").message;
  const critical = (state: string, lagMs: number, text = "") =>
    backupAlarms({ state, lagMs, problem: text }).map(({ isCritical }) => isCritical);
  expect([critical("current", 900), critical("gap", 0)]).toEqual([[], [true]]);
  expect([critical("current", 5000, problem), critical("current", 60_000, problem)]).toEqual([
    [false],
    [true],
  ]);
});

test("alarms: an error's code supplies the remedy, and the doctor prints its whole text", () => {
  const error = new StrongroomError("KEK_MISSING", "a: file");
  const { what, todo } = errorTable.KEK_MISSING;
  for (const text of [error.message, error.explain()]) {
    const problem = { what: "it fails", error: text };
    const expected = { what: `it fails: ${what} (a: file)`, todo, code: "KEK_MISSING" };
    expect(alarmOf(problem)).toMatchObject(expected);
    expect(lineOf(problem)).toBe(`it fails: ${text}`);
  }
});
