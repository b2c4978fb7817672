/**
 * Runs the commands of a script that is part of a log entry.
 * @module
 */

import type { Reply } from "../../resp/reply.ts";
import type { Args } from "../commands/args.ts";
import {
  type CommandContext,
  type CommandSpec,
  type InnerCommands,
  isWrite,
} from "../commands/command.ts";
import { runCommand } from "../commands/dispatch.ts";
import type { ScriptLimits } from "../commands/scripting/limits.ts";
import { fuelMax } from "../lua/engine.ts";
import type { ScriptRuntime } from "../lua/runtime.ts";
import { findCallable } from "./callable.ts";
import type { BatchSink } from "./ports.ts";
import type { ScriptPermissions } from "./script-permissions.ts";

/** The state of the machine that these commands depend on. */
export interface EntryState {
  readonly contexts: readonly CommandContext[];
  /** The error for a write if the entry has changed too much; else null. */
  readonly changeRefusal: string | null;
}

export class EntryCommands implements InnerCommands {
  readonly scripts: ScriptRuntime;
  readonly isRead = false;
  readonly find: InnerCommands["find"] = findCallable;
  readonly permissions: ScriptPermissions;
  fuel = 0;
  /**
   * Fuel for all scripts of a log entry together, about 10 seconds. The node does nothing else
   * while it applies an entry, and clients can send thousands of scripts in one. Must be the same
   * on every replica. Tests may change it.
   */
  entryFuelMax = fuelMax;
  /** The remaining fuel for the scripts of the current entry. */
  private entryFuel = 0;
  private sink: BatchSink | null = null;
  private readonly state: EntryState;

  constructor(scripts: ScriptRuntime, state: EntryState, permissions: ScriptPermissions) {
    this.scripts = scripts;
    this.state = state;
    this.permissions = permissions;
  }

  /** Called before each log entry. */
  beginEntry(): void {
    this.entryFuel = this.entryFuelMax;
  }

  spent(fuel: number): void {
    this.entryFuel -= fuel;
  }

  /** Called before each command that runs a script. */
  begin({ fuel, user }: ScriptLimits, sink: BatchSink): void {
    this.fuel = Math.max(0, Math.min(fuel, this.entryFuel));
    this.sink = sink;
    this.permissions.begin(user, sink);
  }

  run(spec: CommandSpec, database: number, args: Args, reply: Reply): string | null {
    const refusal = isWrite(spec) ? this.state.changeRefusal : null;
    if (refusal !== null) reply.error(refusal);
    const context = this.state.contexts[database];
    const error = refusal ?? runCommand(spec, context, args, reply);
    this.sink?.ranInner(spec, database, error);
    return error;
  }

  publish(channel: Buffer, message: Buffer, isShard: boolean): void {
    this.sink?.published(channel, message, isShard);
  }
}
