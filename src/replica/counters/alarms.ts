/**
 * Counts alarms by event and by error code, and passes them on.
 * @module
 */

import { type Audit, type AuditEvent, codeIn } from "../../audit/event.ts";
import { errorTable } from "../../base/errors.ts";

export type Alarm = (event: string, detail: string) => void;

/** All events. A test compares them with the calls in the source code. */
export const alarmEvents = [
  "clearing",
  "clock",
  "control-noop",
  "control-refused",
  "data-dir-gone",
  "disk-full",
  "entry-skipped",
  "flush-failed",
  "halted",
  "kek-broken",
  "kek-not-configured",
  "kek-unavailable",
  "kek-unhealthy",
  "kek-wraps-missing",
  "keyring-not-published",
  "leadership-failed",
  "left-behind",
  "log-continued",
  "log-truncate",
  "pages-lost",
  "record-damaged",
  "registration-waits",
  "rejoin-failed",
  "restart-needed",
  "rewrite-damaged",
  "rotation-failed",
  "segment-set-aside",
  "sidecar-passed-over",
  "sidecar-rebuilt",
  "snapshot-received",
  "snapshot-waits",
] as const;

/** Alarms that the audit log also records. */
const audited: Readonly<Record<string, Pick<AuditEvent, "event" | "what">>> = {
  halted: { event: "node", what: "halt" },
  "rotation-failed": { event: "keys", what: "rotate" },
  "sidecar-rebuilt": { event: "keys", what: "rebuild-sidecar" },
};

/** Passes every alarm on, and writes some of them to the audit log. */
export function auditedAlarms(audit: Audit, tell: Alarm): Alarm {
  return (event, detail) => {
    const known = audited[event];
    const failure = event === "sidecar-rebuilt" ? {} : { code: codeOf(detail) ?? codeIn(detail) };
    if (known !== undefined) audit.note({ ...known, ...failure });
    tell(event, detail);
  };
}

function codeOf(detail: string): string | undefined {
  return /\[([A-Z][A-Z0-9_]+)\]/.exec(detail)?.[1];
}

/** Limit of different names. All names are constants, so only a bug can reach it. */
const kindsMax = 1024;

function bump(counts: Map<string, number>, name: string): void {
  if (counts.size < kindsMax || counts.has(name)) counts.set(name, (counts.get(name) ?? 0) + 1);
}

export class AlarmCounts {
  /** Each counter exists from the start. Prometheus misses an increase from nothing to 1. */
  readonly events = new Map<string, number>(alarmEvents.map((event) => [event, 0]));
  readonly codes = new Map<string, number>(Object.keys(errorTable).map((code) => [code, 0]));
  readonly alarm: Alarm;

  constructor(tell: Alarm) {
    this.alarm = (event, detail) => {
      bump(this.events, event);
      const code = codeOf(detail);
      if (code !== undefined) bump(this.codes, code);
      tell(event, detail);
    };
  }
}
