/**
 * What a connection is waiting for, and the command that runs again afterwards. It parses commands
 * only while it is `running`. Hazard: a wait that replaces another one by mistake loses a command
 * or revives a connection that has ended, and an event that is forgotten hangs the client.
 * @module
 */
import { AssertionError, assert } from "../../../base/assert.ts";
import type { PauseReason } from "../connection-api.ts";
import type { WaitingCommand } from "./reply-queue.ts";

/** An `ending` connection runs no further commands, and closes once its replies are sent. */
type WaitKind = "running" | PauseReason | "ending" | "closed";

/** For each wait, the states in which it may begin. */
const predecessors: Record<PauseReason, readonly WaitKind[]> = {
  order: ["running"],
  "engine-busy": ["running"],
  output: ["running"],
  "client-pause": ["running"],
  leader: ["running"],
  login: ["running"],
  messages: ["running"],
  promise: ["running"],
  "unbounded-promise": ["running"],
  settled: ["promise", "unbounded-promise"],
  barrier: ["running"],
  confirmed: ["barrier"],
  // The reply to a blocking command comes after all earlier ones.
  blocked: ["running", "order"],
  // The command has had no effect, and causes these waits again when it is repeated.
  disk: ["running", "order", "blocked"],
};

export class WaitState {
  private current: WaitKind = "running";
  private held: WaitingCommand | null = null;

  get kind(): WaitKind {
    return this.current;
  }

  /** The command that runs again when the wait is over. */
  get command(): WaitingCommand | null {
    return this.held;
  }

  get isRunning(): boolean {
    return this.current === "running";
  }

  get hasEnded(): boolean {
    return this.current === "ending" || this.current === "closed";
  }

  /** True if the wait is over as soon as all earlier commands have been answered. */
  get awaitsReplies(): boolean {
    const { current } = this;
    return current === "order" || current === "blocked" || current === "confirmed";
  }

  /** True if only the client decides when the connection continues. */
  get awaitsClient(): boolean {
    return this.current === "running" || this.current === "output";
  }

  /** True if the received commands will run once the client has got the earlier replies. */
  get precedesCommands(): boolean {
    const { current } = this;
    return current === "output" || current === "order" || current === "confirmed";
  }

  /** True if the wait may never end, so the socket must keep reading to notice a disconnect. */
  get isUnbounded(): boolean {
    return this.current === "blocked" || this.current === "unbounded-promise";
  }

  /**
   * Begins a wait, or its next stage. A connection can end at any moment, even in the middle of a
   * command, and then ignores this call.
   */
  enter(reason: PauseReason, command: WaitingCommand | null = null): void {
    if (this.hasEnded) return;
    if (!predecessors[reason].includes(this.current))
      throw new AssertionError(`a connection cannot go from ${this.current} to ${reason}`);
    assert(command === null || this.held === null, "two commands of a connection are waiting");
    this.current = reason;
    this.held ??= command;
  }

  /**
   * Makes the command for whose reply the connection waits run again.
   * @param during - The wait that the command has caused.
   */
  repeat(command: WaitingCommand, during: "blocked" | "order" = "blocked"): void {
    if (this.current === during) this.held = command;
  }

  /** Ends the wait. @returns the command that must run again. */
  resume(): WaitingCommand | null {
    assert(!this.isRunning && !this.hasEnded, "only a waiting connection can resume");
    const { held } = this;
    this.current = "running";
    this.held = null;
    return held;
  }

  /** Discards the waiting command. No further command will run. */
  end(): void {
    assert(this.current !== "closed", "a closed connection cannot end again");
    this.current = "ending";
    this.held = null;
  }

  close(): void {
    this.end();
    this.current = "closed";
  }
}
