/**
 * CLIENT PAUSE delays all clients' commands until a deadline or until CLIENT UNPAUSE. The data must
 * not change in the meantime, because tools use the pause to fail over or to copy it. No key
 * therefore expires during a pause, although an expired key is still hidden from readers, as in
 * Redis. MIGRATE delays writes in the same way, and a slot migration delays all commands.
 * @module
 */
import type { CommandEffect, ParkedConnection } from "../connection-api.ts";
import type { PauseState } from "../context.ts";
import type { Host } from "../host.ts";

export class ClientPause implements PauseState {
  private paused = false;
  /**
   * The number of active `hold` calls that pause only writes, and the number that pause all
   * commands.
   */
  private readonly holders = { writes: 0, all: 0 };
  private readonly host: Host;
  private readonly changed: () => void;
  /** Measured on the monotonic clock. */
  private untilMs = 0;
  private writesOnly = false;
  private readonly waiting = new Set<ParkedConnection>();
  private stopTimer: () => void = () => {};

  /** @param changed - Called when a pause begins or ends. */
  constructor(host: Host, changed: () => void) {
    this.host = host;
    this.changed = changed;
  }

  get active(): boolean {
    return this.paused || this.holders.writes + this.holders.all > 0;
  }

  get status(): PauseState["status"] {
    if (!this.paused) return { actions: "none", leftMs: 0 };
    const leftMs = Math.max(0, Math.ceil(this.untilMs - this.host.clock.monotonicMs()));
    return { actions: this.writesOnly ? "write" : "all", leftMs };
  }

  get waitingCount(): number {
    return this.waiting.size;
  }

  begin(ms: number, writesOnly: boolean): void {
    const until = this.host.clock.monotonicMs() + ms;
    // A second pause can only extend the duration and scope of the first one.
    this.writesOnly = writesOnly && (!this.paused || this.writesOnly);
    this.untilMs = this.paused ? Math.max(until, this.untilMs) : until;
    this.paused = true;
    this.changed();
    this.endWhenDue();
  }

  private readonly endWhenDue = (): void => {
    this.stopTimer();
    const left = this.untilMs - this.host.clock.monotonicMs();
    if (left > 0) this.stopTimer = this.host.later(left + 1, this.endWhenDue);
    else this.end();
  };

  end(): void {
    this.stopTimer();
    this.paused = false;
    this.resumeAll();
  }

  hold(commands: "writes" | "all"): () => void {
    this.holders[commands]++;
    this.changed();
    return () => {
      this.holders[commands]--;
      this.resumeAll();
    };
  }

  /** A client whose command still has to wait is added again. */
  private resumeAll(): void {
    this.changed();
    const waiting = [...this.waiting];
    this.waiting.clear();
    for (const client of waiting) client.resume("client-pause");
  }

  holds(effect: CommandEffect): boolean {
    const { all, writes } = this.holders;
    if (all > 0 || (effect !== "read" && writes > 0)) return true;
    if (!this.paused || (this.writesOnly && effect !== "write")) return false;
    return this.host.clock.monotonicMs() < this.untilMs;
  }

  add(connection: ParkedConnection): void {
    this.waiting.add(connection);
  }

  has(connection: object): boolean {
    return this.waiting.has(connection as ParkedConnection);
  }

  forget(connection: ParkedConnection): void {
    this.waiting.delete(connection);
  }
}
