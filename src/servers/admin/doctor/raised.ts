/**
 * Decides from an alarm's row whether it is still active. Hazards: an alarm that is raised once,
 * perhaps before the first scrape, must not be missed, and one whose cause has passed must not make
 * a probe fail after every restart or failover.
 * @module
 */
import { type AlarmEvent, alarmTable } from "../../../base/alarm.ts";
import type { NodeMetrics } from "../../../replica/metrics.ts";
import { type Problem, problemFor } from "./problem.ts";

const recentMs = 600_000;

/** The alarms that the node has raised in the last ten minutes. */
export function recentEvents({ alarmAgesMs }: NodeMetrics): AlarmEvent[] {
  return [...alarmAgesMs].flatMap(([event, ageMs]) => (ageMs < recentMs ? [event] : []));
}

/** A node raises an alarm whenever it stops serving, so the last one is the present reason. */
function waitEvents({ status: { state }, alarmAgesMs }: NodeMetrics): AlarmEvent[] {
  if (state !== "waiting" && state !== "halted") return [];
  const isWait = (event: AlarmEvent): boolean => alarmTable[event].endedBy === "wait";
  const last = [...alarmAgesMs.keys()].findLast((event) => isWait(event) || event === "halted");
  return last !== undefined && isWait(last) ? [last] : [];
}

function unacknowledged(event: AlarmEvent, atMs: number): Problem {
  const { what, todo } = problemFor(event);
  return {
    event,
    what: `${what} (first at ${new Date(atMs).toISOString()})`,
    todo: `${todo}; then run \`strongroom health --acknowledge ${event}\``,
  };
}

/** The active alarms that need no check. An alarm may appear twice, first with more detail. */
export function raisedProblems(node: NodeMetrics): Problem[] {
  const ofJobs = node.jobFailures.flatMap(({ alarm, isStuck, problem }) =>
    alarm !== null && isStuck
      ? [{ event: alarm, what: alarmTable[alarm].message, error: problem }]
      : [],
  );
  const timed = recentEvents(node).filter((event) => alarmTable[event].endedBy === "time");
  return [
    ...[...node.unacknowledgedAlarms].map(([event, atMs]) => unacknowledged(event, atMs)),
    ...ofJobs,
    ...[...waitEvents(node), ...timed].map(problemFor),
  ].filter(({ event }) => event !== undefined && alarmTable[event].severity !== "info");
}
