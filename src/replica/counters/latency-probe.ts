/**
 * Decides which commands are timed, for SLOWLOG and LATENCY. To read the clock twice per command
 * would cost a pipelined SET several percent. So by default only commands that may be slow are
 * timed, and with `sampling` some of the others; `timesAll` times all. As in Redis, the time
 * excludes waiting for the disk.
 * @module
 */

import { callsPerSample } from "../../base/sampling.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { set } from "../../state/commands/strings/set.ts";
import { commands } from "../../state/commands/table.ts";
import type { LatencyEvent, LatencyProbe } from "../api/engine-api.ts";
import { Observers } from "../api/observers.ts";

/** Codes have a family in the high byte, so the low 12 bits tell them apart. */
const codesMax = 0x1000;
/** Commands with arguments of this size are always timed. */
const largeBytes = 64 * 1024;

/** O(1) commands, timed only with `timesAll`: SET, and those that Redis flags "fast". */
const quick = new Set<CommandSpec>([
  set as CommandSpec,
  ...commands.filter(({ flags }) => flags.includes("fast")),
]);
const slowCodes = new Set(
  commands.filter((spec) => spec.code !== 0 && !quick.has(spec)).map(({ code }) => code),
);

export class CommandProbe implements LatencyProbe {
  readonly observers: Observers;
  timesAll = false;
  sampling = false;
  /** Number of calls of each quick command. */
  private readonly calls = new Map<CommandSpec, number>();
  /** The same for writes outside transactions, by the low bits of the code. */
  private readonly writes = new Uint32Array(codesMax);
  monitoring = false;

  constructor(observers = new Observers()) {
    this.observers = observers;
  }

  measured(event: LatencyEvent, ms: number): void {
    for (const observer of this.observers.all) observer.measured?.(event, ms);
  }

  /** Number of calls for which the duration of this write stands; 0: do not time it. */
  times(code: number, bytes: number): number {
    if (this.timesAll || bytes >= largeBytes) return 1;
    if (code !== set.code && slowCodes.has(code)) return 1;
    return this.sampling ? callsPerSample(++this.writes[code & (codesMax - 1)]) : 0;
  }

  /** The same for a command of a transaction. */
  timesSpec(spec: CommandSpec): number {
    if (this.timesAll || !quick.has(spec)) return 1;
    if (!this.sampling) return 0;
    const call = (this.calls.get(spec) ?? 0) + 1;
    this.calls.set(spec, call);
    return callsPerSample(call);
  }
}
