/**
 * What a check finds. `cluster doctor` and `/readyz` print a problem as one line, whereas `health`
 * and the console show its remedy separately.
 * @module
 */
import { type AlarmEvent, alarmTable } from "../../../base/alarm.ts";
import { parseExplanation } from "../../../base/errors.ts";
import type { Alarm as AlarmMessage } from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import type { Plain } from "../convert.ts";

export type Alarm = Plain<AlarmMessage>;

export type Problem = {
  readonly what: string;
  /** The alarm that is active for as long as the check finds this problem. */
  readonly event?: AlarmEvent;
  /** Makes the problem critical, even if its alarm is not. */
  readonly isCritical?: boolean;
} & (
  | { readonly todo: string }
  /** The text of an error from a status. Its code determines the remedy. */
  | { readonly error: string }
);

/** An alarm in the words of its row. */
export function problemFor(event: AlarmEvent): Problem & { readonly todo: string } {
  const { message, remedy } = alarmTable[event];
  return { event, what: message, todo: remedy };
}

export function lineOf(problem: Problem): string {
  const rest = "todo" in problem ? problem.todo : problem.error;
  return problem.what === "" ? rest : `${problem.what}: ${rest}`;
}

function textsOf(problem: Problem): Pick<Alarm, "what" | "todo" | "code"> {
  const { what } = problem;
  if ("todo" in problem) return { what, todo: problem.todo, code: "" };
  const error = parseExplanation(problem.error);
  if (error === null) return { what, todo: problem.error, code: "" };
  return what === "" ? error : { ...error, what: `${what}: ${error.what}` };
}

/** @param area - Applies unless the problem has an alarm, whose row names the area. */
export function alarmOf(problem: Problem, area = "service"): Alarm {
  const { event, isCritical = false } = problem;
  const row = event === undefined ? null : alarmTable[event];
  return {
    area: row?.area ?? area,
    isCritical: isCritical || row?.severity === "critical",
    risk: "",
    event: event ?? "",
    ...textsOf(problem),
  };
}
