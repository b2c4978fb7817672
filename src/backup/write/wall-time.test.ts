// Goal: backup times follow the wall clock, but stay in order if that clock is set back.
import { expect, test } from "vitest";
import type { BackupReplica } from "../backup-replica.ts";
import { wallTimeOf } from "./wall-time.ts";

const machineMs = 1_800_000_000_000;

/** The backup time of `machineMs`, relative to it, if the wall clock is off by `offsetMs`. */
function shiftAt(offsetMs: number, cluster: object | null = {}): number {
  const clock = { nowMs: () => machineMs + offsetMs };
  return wallTimeOf({ cluster, node: { clock } } as BackupReplica, machineMs) - machineMs;
}

test("wall time: an entry time that runs ahead is corrected by at most a minute", () => {
  expect(shiftAt(-5000)).toBe(-5000);
  expect(shiftAt(-60_000)).toBe(-60_000);
  expect(shiftAt(-3_600_000)).toBe(-60_000);
});

test("wall time: past entries and the entries of a single node keep their time", () => {
  expect(shiftAt(5000)).toBe(0);
  expect(shiftAt(-5000, null)).toBe(0);
});
