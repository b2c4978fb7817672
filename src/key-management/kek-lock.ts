/**
 * Locks a node whose KEKs were revoked. The node holds its data keys in memory, so it would serve
 * for ever. Hazard: somebody cuts the network to keep a revocation from the node. So a KEK that
 * does not answer counts like one that refuses. docs/operations/erasure.md.
 * @module
 */
import { formatDuration } from "../base/duration.ts";
import { StrongroomError } from "../base/errors.ts";
import { unwrapDek, wrappedDeks } from "../control/deks.ts";
import type { KekProvider } from "../crypto/kek/provider.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import type { NodeContext } from "../replica/node-context.ts";

/** The node asks each KEK at this interval, and at least `asksMin` times before it locks. */
const intervalMsMax = 60_000;
const asksMin = 5;

/** @throws CONFIG_INVALID if the node would never lock with these options. */
export function checkLockable({
  lockWithoutKekMs,
  encryption,
  keks,
}: Pick<NodeOptions, "lockWithoutKekMs" | "encryption" | "keks">): void {
  if (lockWithoutKekMs === undefined) return;
  if (encryption !== "on")
    throw new StrongroomError("CONFIG_INVALID", "lock-without-kek needs encryption on");
  if (keks.some((spec) => spec.startsWith("env:"))) {
    const detail = "lock-without-kek has no effect with an env: KEK, which nobody can revoke";
    throw new StrongroomError("CONFIG_INVALID", detail);
  }
}

export class KekLock {
  private readonly node: () => NodeContext;
  private readonly limitMs: number;
  private readonly lock: (error: StrongroomError) => void;
  /** On the monotonic clock: the beginning of the last question that a KEK has answered. */
  private openedMs: number;
  /** The beginning of the first question after that one; null if there was none. */
  private suspectedSinceMs: number | null = null;
  private askMs = 0;
  private reason = "";
  private isLocked = false;
  private readonly asked = new Set<KekProvider>();

  /**
   * @param node - The present parts of the node. A member of a cluster may replace its keys.
   * @param lock - Called once. It must stop the node.
   */
  constructor(node: () => NodeContext, limitMs: number, lock: (error: StrongroomError) => void) {
    this.node = node;
    this.limitMs = limitMs;
    this.lock = lock;
    this.openedMs = node().clock.monotonicMs();
  }

  /** Call it a few times per second. */
  tick(): void {
    if (this.isLocked) return;
    const { clock, kekSet, alarm } = this.node();
    const now = clock.monotonicMs();
    const intervalMs = Math.min(intervalMsMax, this.limitMs / asksMin);
    if (now >= this.askMs) {
      this.askMs = now + intervalMs;
      this.suspectedSinceMs ??= now;
      for (const kek of kekSet.keks) if (!this.asked.has(kek)) void this.ask(kek, now);
    }
    // After a pause of the process, the KEKs first get time to answer.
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
      kek.confirm?.();
      (await unwrapDek(key, cluster, [kek])).fill(0);
      this.openedMs = Math.max(this.openedMs, beganMs);
      this.suspectedSinceMs = null;
      this.reason = "";
    } catch (error) {
      // Any other error comes from a KEK that was closed meanwhile.
      if (error instanceof StrongroomError) this.refused(kek, error);
    } finally {
      this.asked.delete(kek);
    }
  }

  private refused(kek: KekProvider, error: StrongroomError): void {
    const { alarm, clock } = this.node();
    const isLate = clock.monotonicMs() - this.openedMs >= (this.limitMs * 2) / asksMin;
    if (!isLate || this.isLocked) return;
    if (this.reason === "") alarm("lock-soon", error, `${kek.id}: ${error.message}`);
    this.reason = error.message;
  }
}
