/**
 * Locks a node whose KEKs have been revoked. The node holds its data keys in memory, so it would
 * otherwise keep serving forever. Hazard: an attacker could cut the network to hide a revocation
 * from the node, so an unresponsive KEK is treated like one that denies access. See
 * docs/operations/erasure.md.
 * @module
 */
import { formatDuration } from "../base/duration.ts";
import { StrongroomError } from "../base/errors.ts";
import { unwrapDek, wrappedDeks } from "../control/deks.ts";
import type { KekProvider } from "../crypto/kek/provider.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { NodeContext } from "../replica/node-context.ts";

/** The node checks each KEK at this interval, and at least `checksMin` times before it locks. */
const intervalMsMax = 60_000;
const checksMin = 5;
/** Keeps the alarm active for as long as the countdown runs. */
const repeatAlarmMs = 300_000;

/** @throws CONFIG_INVALID if the node would never lock with these options. */
export function checkLockable({
  lockWithoutKekMs,
  encryption,
  keks,
}: Pick<NodeOptions, "lockWithoutKekMs" | "encryption" | "keks">): void {
  if (lockWithoutKekMs === undefined) return;
  if (encryption !== "on")
    throw new StrongroomError("CONFIG_INVALID", "lock-without-kek requires encryption to be on");
  if (keks.some((spec) => spec.startsWith("env:"))) {
    const detail = "lock-without-kek has no effect with an env: KEK, which cannot be revoked";
    throw new StrongroomError("CONFIG_INVALID", detail);
  }
}

export class KekLock {
  private readonly node: () => NodeContext;
  private readonly limitMs: number;
  private readonly lock: (error: StrongroomError) => void;
  /** The monotonic start time of the last check that a KEK passed. */
  private openedMs: number;
  /** The start time of the first check after that one, or null if there has been none. */
  private suspectedSinceMs: number | null = null;
  private nextCheckMs = 0;
  private reason = "";
  private alarmedMs = 0;
  private isLocked = false;
  private readonly asked = new Set<KekProvider>();

  /**
   * @param node - Returns the node's current context, whose keys a cluster member may replace.
   * @param lock - Called once. It must stop the node.
   */
  constructor(node: () => NodeContext, limitMs: number, lock: (error: StrongroomError) => void) {
    this.node = node;
    this.limitMs = limitMs;
    this.lock = lock;
    this.openedMs = node().clock.monotonicMs();
  }

  /** Must be called a few times per second. */
  tick(): void {
    if (this.isLocked) return;
    const { clock, kekSet, alarm } = this.node();
    const now = clock.monotonicMs();
    const intervalMs = Math.min(intervalMsMax, this.limitMs / checksMin);
    if (now >= this.nextCheckMs) {
      this.nextCheckMs = now + intervalMs;
      this.suspectedSinceMs ??= now;
      for (const kek of kekSet.keks) if (!this.asked.has(kek)) void this.ask(kek, now);
    }
    // If the process was suspended, the KEKs are first given time to respond.
    const hadTime = this.suspectedSinceMs !== null && now - this.suspectedSinceMs >= intervalMs;
    if (!hadTime || now - this.openedMs < this.limitMs) return;
    this.isLocked = true;
    const detail = `for ${formatDuration(this.limitMs)}: ${this.reason || "no answer"}`;
    const error = new StrongroomError("KEK_REVOKED", detail);
    alarm("locked", error);
    this.lock(error);
  }

  private async ask(kek: KekProvider, beganMs: number): Promise<void> {
    const { keys, cluster } = this.node().keeper.document;
    const key = wrappedDeks(keys).find(({ purpose }) => purpose === "index");
    if (key === undefined) return;
    this.asked.add(kek);
    try {
      await kek.confirm?.();
      (await unwrapDek(key, cluster, [kek])).fill(0);
      this.openedMs = Math.max(this.openedMs, beganMs);
      this.suspectedSinceMs = null;
      this.reason = "";
    } catch (error) {
      // Any other error comes from a KEK that has been closed in the meantime.
      if (error instanceof StrongroomError) this.refused(kek, error);
    } finally {
      this.asked.delete(kek);
    }
  }

  private refused(kek: KekProvider, error: StrongroomError): void {
    const { alarm, clock } = this.node();
    const isLate = clock.monotonicMs() - this.openedMs >= (this.limitMs * 2) / checksMin;
    if (!isLate || this.isLocked) return;
    if (this.reason === "" || clock.monotonicMs() - this.alarmedMs >= repeatAlarmMs) {
      this.alarmedMs = clock.monotonicMs();
      alarm("lock-soon", error, `${kek.id}: ${error.message}`);
    }
    this.reason = error.message;
  }
}
