/**
 * Runs the commands of a script that is part of a log entry.
 * @module
 */

import type { Reply } from "../../resp/reply.ts";
import type { Args } from "../commands/args.ts";
import type { CommandContext, CommandSpec, InnerCommands } from "../commands/command.ts";
import { runCommand } from "../commands/dispatch.ts";
import { noReplicas } from "../commands/errors.ts";
import { CommandRenames } from "../commands/renames.ts";
import type { ScriptLimits } from "../commands/scripting/limits.ts";
import { noSubscribers } from "../commands/scripting/subscribers.ts";
import type { ScriptRuntime } from "../lua/runtime.ts";
import { findCallable } from "./callable.ts";
import type { BatchSink } from "./ports.ts";
import type { ScriptPermissions } from "./script-permissions.ts";

export class EntryCommands implements InnerCommands {
  readonly scripts: ScriptRuntime;
  readonly isRead = false;
  /**
   * False for a command from a later feature level, which replicas running an older build do not
   * support.
   */
  exists: (spec: CommandSpec) => boolean = () => true;
  readonly find: InnerCommands["find"] = (name, args) => {
    const spec = findCallable(name, args);
    return spec && !this.exists(spec) ? undefined : spec;
  };
  readonly permissions: ScriptPermissions;
  isOutOfMemory = false;
  subscribers = noSubscribers;
  renames = CommandRenames.none;
  isInside = false;
  /** The command that runs the script. */
  private outer: CommandSpec | null = null;
  private refusesWrites = false;
  private sink: BatchSink | null = null;
  private readonly contexts: readonly CommandContext[];

  constructor(
    scripts: ScriptRuntime,
    contexts: readonly CommandContext[],
    permissions: ScriptPermissions,
  ) {
    this.scripts = scripts;
    this.contexts = contexts;
    this.permissions = permissions;
  }

  /** Called before each command that runs a script. */
  begin(outer: CommandSpec, limits: ScriptLimits, sink: BatchSink): void {
    const { user, lacksReplicas, isOutOfMemory } = limits;
    this.outer = outer;
    this.subscribers = limits.subscribers ?? noSubscribers;
    this.renames = limits.renames ?? CommandRenames.none;
    this.isOutOfMemory = isOutOfMemory === true;
    this.refusesWrites = lacksReplicas === true;
    this.sink = sink;
    this.permissions.begin(user, sink);
  }

  run(spec: CommandSpec, database: number, args: Args, reply: Reply): string | null {
    const isRefused = this.refusesWrites && spec.flags.includes("write");
    if (isRefused) reply.error(noReplicas);
    this.isInside = true;
    const error = isRefused ? noReplicas : runCommand(spec, this.contexts[database], args, reply);
    this.isInside = false;
    this.sink?.ranInner(spec, database, error, args);
    return error;
  }

  ranSessionCommand(name: string, database: number, error: string | null, args: Args): void {
    this.sink?.ranInner(name, database, error, args);
  }

  failed(error: string | null): void {
    this.sink?.failed(this.outer as CommandSpec, error);
  }

  publish(channel: Buffer, message: Buffer, isShard: boolean): void {
    this.sink?.published(channel, message, isShard);
  }
}
