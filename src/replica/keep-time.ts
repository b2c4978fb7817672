/**
 * Periodic work of a serving group that depends on time.
 * @module
 */
import type { Scheduler } from "../base/ports.ts";
import type { StateMachine } from "../state/machine/machine.ts";
import type { CommandProbe } from "./counters/latency-probe.ts";
import type { ClockGuard } from "./propose/clock-guard.ts";
import type { Proposer } from "./propose/proposer.ts";
import type { ExpiryCycle } from "./read/active-expiry.ts";

/** Longest time without a commit. */
const idleMsMax = 1_800_000;
/**
 * While many keys expire, the next step follows after this pause, or after a longer one. Expiry
 * takes at most a quarter of the time, as in Redis.
 */
const pauseMsMin = 10;
const pauseFactor = 3;

export interface TimeParts {
  readonly machine: StateMachine;
  readonly proposer: Proposer;
  readonly expiry: ExpiryCycle;
  readonly guard: ClockGuard;
  readonly node: { readonly probe: CommandProbe; readonly scheduler: Scheduler };
  readonly phase: "starting" | "serving" | "stopping";
}

/** Expires keys. An idle node also commits the time, for the clock check of its next start. */
export function keepTime(parts: TimeParts): void {
  const { machine, proposer, expiry, guard } = parts;
  // Expired keys that are already proposed would be found again at each tick.
  if (proposer.refusing !== null || proposer.expiring > 0 || !guard.sound) return;
  const now = Math.max(machine.timeMs, guard.nowMs());
  if (!expiry.busy) expire(parts, now);
  const due = now - machine.timeMs >= idleMsMax;
  if (machine.timeMs > 0 && due && proposer.bytes === 0) proposer.expire(0, []);
}

/** Runs steps of active expiry until few keys are found. */
function expire(parts: TimeParts, nowMs: number): void {
  const { expiry, guard, node, proposer } = parts;
  const begin = guard.monotonicMs();
  // Keys that are already proposed would be found again.
  if (proposer.expiring === 0) expiry.step(nowMs);
  const ms = guard.monotonicMs() - begin;
  node.probe.sink?.event("expire-cycle", ms);
  if (!expiry.busy) return;
  void node.scheduler.delay(Math.max(pauseMsMin, ms * pauseFactor)).then(() => {
    const stopped = parts.phase !== "serving" || proposer.refusing !== null || !guard.sound;
    if (stopped) expiry.busy = false;
    else expire(parts, Math.max(parts.machine.timeMs, guard.nowMs()));
  });
}
