/**
 * The health checks and metrics of a standby. See docs/operations/second-site.md.
 * @module
 */
import { Gauge, Registry } from "@prometheus-io/client";
import type { StandbyStatus } from "../../node/standby/follow.ts";
import type { Page, Pages } from "./pages.ts";

/** The same limit as in the alert `StrongroomStandbyBehind`. */
const lagMsMax = 60_000;

export const isFollowing = ({ lagMs, isStarting, problem }: StandbyStatus): boolean =>
  !isStarting && problem === null && lagMs <= lagMsMax;

const check = async (isOk: boolean): Promise<Page> => {
  return { status: isOk ? 200 : 503, type: "text/plain", text: "" };
};

async function metricsOf({ lagMs, timeMs, index, problem, disk }: StandbyStatus): Promise<Page> {
  const all = new Registry();
  const gauge = (name: string, help: string, ...labelNames: string[]) =>
    new Gauge({ name: `strongroom_standby_${name}`, help, labelNames, registers: [all] });
  gauge("lag_seconds", "How far the standby is behind its primary").set(lagMs / 1000);
  gauge("timestamp_seconds", "The standby has every write up to this time").set(timeMs / 1000);
  gauge("applied_index", "The last log entry that the standby has applied").set(index);
  const stalled = gauge("stalled", "1 while it cannot continue, with the error code", "code");
  if (problem !== null) stalled.set({ code: problem.code }, 1);
  if (disk !== undefined) {
    // These have the names of a node's metrics, so that the same alert covers both.
    const ofDisk = (name: string, help: string) =>
      new Gauge({ name: `strongroom_disk_${name}`, help, registers: [all] });
    ofDisk("free_bytes", "Free space of the data volume").set(disk.freeBytes);
    ofDisk("reserve_bytes", "Space that a node reserves on it").set(disk.reserveBytes);
  }
  return { status: 200, type: all.contentType, text: await all.metrics() };
}

export function standbyPages(status: StandbyStatus): Pages {
  return {
    "/healthz": () => check(true),
    "/readyz": () => check(isFollowing(status)),
    "/leaderz": () => check(false),
    "/metrics": () => metricsOf(status),
  };
}
