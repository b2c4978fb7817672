/**
 * Counts alarms by event and by error code, remembers when they occurred, and passes them on.
 * @module
 */

import { type Audit, type AuditEvent, codeOf } from "../../audit/event.ts";
import {
  type Alarm,
  type AlarmEvent,
  type AlarmListener,
  alarmEvents,
  alarmTable,
} from "../../base/alarm.ts";
import { errorTable, isStrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import { GrpcError } from "../../platform/net/grpc.ts";
import { placeOf } from "../../platform/process/stack.ts";
import { AlarmFile } from "../files/alarm-file.ts";

/** Alarms that the audit log also records. */
const audited: Partial<Record<AlarmEvent, Pick<AuditEvent, "event" | "what">>> = {
  halted: { event: "node", what: "halt" },
  locked: { event: "node", what: "lock" },
  superseded: { event: "node", what: "halt" },
  "rotation-failed": { event: "keys", what: "rotate" },
  "sidecar-rebuilt": { event: "keys", what: "rebuild-sidecar" },
};

/** A bug's error message may contain user data, but system and etcd error messages do not. */
function textOf(error: Error): string {
  const isExpected = isStrongroomError(error) || isSystemError(error) || error instanceof GrpcError;
  return isExpected ? error.message : `a bug: ${placeOf(error)}`;
}

function bump(counts: Map<string, number>, name: string): void {
  counts.set(name, (counts.get(name) ?? 0) + 1);
}

export class AlarmCounts {
  /**
   * Each counter is created up front, because Prometheus cannot detect an increase from absent to
   * 1.
   */
  readonly events = new Map<AlarmEvent, number>(alarmEvents.map((event) => [event, 0]));
  readonly codes = new Map<string, number>(Object.keys(errorTable).map((code) => [code, 0]));
  readonly file = new AlarmFile();
  /** Counts an alarm, writes some events to the audit log, and calls the listener. */
  readonly alarm: Alarm;
  private readonly clock: Clock;
  /** The monotonic time of each alarm's last occurrence, oldest first. */
  private readonly lastMs = new Map<AlarmEvent, number>();

  constructor(clock: Clock, audit: Audit, listener?: AlarmListener) {
    this.clock = clock;
    this.alarm = (event, cause, detail) => {
      const [error, text] = typeof cause === "string" ? [null, cause] : [cause, textOf(cause)];
      const known = audited[event];
      if (known !== undefined)
        audit.note(error === null ? known : { ...known, code: codeOf(error) });
      bump(this.events, event);
      if (isStrongroomError(error)) bump(this.codes, error.code);
      this.lastMs.delete(event);
      this.lastMs.set(event, clock.monotonicMs());
      if (alarmTable[event].endedBy === "acknowledgement")
        this.file.add(event, Math.floor(clock.nowMs()));
      listener?.(event, detail ?? text, error);
    };
  }

  /** The time since the last occurrence of each alarm in this process, oldest first. */
  get agesMs(): ReadonlyMap<AlarmEvent, number> {
    const nowMs = this.clock.monotonicMs();
    return new Map([...this.lastMs].map(([event, atMs]) => [event, nowMs - atMs]));
  }

  /**
   * Forgets the occurrences so far, but not their number. An alarm that only its cause can end is
   * not affected.
   * @throws STATE_DIR_UNUSABLE.
   */
  acknowledge(event: AlarmEvent): void {
    const { endedBy } = alarmTable[event];
    if (endedBy === "cause" || endedBy === "wait") return;
    this.file.remove(event);
    this.lastMs.delete(event);
  }
}
