// Goal: each problem of a node becomes one alarm in its area, with a remedy.
import { expect, test } from "vitest";
import { errorTable, StrongroomError } from "../../../base/errors.ts";
import { NodeDouble, nodeStatus } from "../testing/double.ts";
import { alarmIn, backupAlarms, type Facts, nodeAlarms } from "./alarms.ts";

function alarmsOf(change: Partial<Facts["node"]>, events: string[] = []): string[] {
  const double = new NodeDouble();
  const node = { ...double.metrics(), ...change };
  const facts = { node, keyring: double.keyring(), capability: double.capability(), audit: null };
  const alarms = nodeAlarms(facts, events);
  expect(alarms.filter(({ todo }) => todo === "")).toEqual([]);
  return alarms.map(({ area, isCritical }) => `${area}${isCritical ? "!" : ""}`);
}

test("alarms: a healthy node has none, and each problem has its own", () => {
  const full = new StrongroomError("LOG_DISK_FULL").explain();
  expect(alarmsOf({}, ["snapshot-received"])).toEqual([]);
  expect(alarmsOf({ status: { ...nodeStatus, writesRefused: full } })).toEqual(["service!"]);
  expect(alarmsOf({ status: { ...nodeStatus, state: "halted" } })).toEqual(["service!"]);
  expect(alarmsOf({ status: { ...nodeStatus, encryption: false } })).toEqual(["encryption!"]);
  expect(alarmsOf({ disk: { freeBytes: 3, reserveBytes: 1 } })).toEqual(["service"]);
  expect(alarmsOf({}, ["backup-damaged", "rotation-failed"])).toEqual(["backup!", "encryption"]);
});

test("alarms: corruption is critical until it has been repaired", () => {
  const corruption = [new StrongroomError("STORE_DAMAGED", "a segment").message];
  const problem = new StrongroomError("STORE_REPAIR_LIMIT").explain();
  const status = { ...nodeStatus, failingJobs: [{ name: "store-repair", problem }] };
  expect(alarmsOf({ corruption })).toEqual(["service!"]);
  expect(alarmsOf({ corruption, status })).toEqual(["service!", "service!"]);
  expect(alarmsOf({}, ["record-damaged", "store-repaired"])).toEqual(["service"]);
});

test("alarms: a token that cannot be renewed is reported before it expires", () => {
  const problem = new StrongroomError("KEK_TOKEN_EXPIRING", "5 minutes are left").explain();
  const failingJobs = [{ name: "kek-renewal", problem }];
  expect(alarmsOf({ status: { ...nodeStatus, failingJobs } })).toEqual(["encryption"]);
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

test("alarms: a line is divided into the problem and its remedy", () => {
  const line = "etcd at http://a:1 does not work (dial: refused): start it: now";
  expect(alarmIn("service", false, line)).toMatchObject({
    what: "etcd at http://a:1 does not work (dial: refused)",
    todo: "start it: now",
  });
  const error = new StrongroomError("KEK_MISSING", "a file");
  const { what, todo } = errorTable.KEK_MISSING;
  for (const text of [error.message, error.explain()])
    expect(alarmIn("encryption", true, `it fails: ${text}`)).toMatchObject({
      what: `it fails: ${what} (a file)`,
      todo,
    });
});
