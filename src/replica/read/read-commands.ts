/**
 * Runs the commands of a script that only reads. It needs no log entry.
 * @module
 */

import type { Reply } from "../../resp/reply.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandContext, CommandSpec, InnerCommands } from "../../state/commands/command.ts";
import { runCommand } from "../../state/commands/dispatch.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import { findCallable } from "../../state/machine/callable.ts";
import type { ScriptPermissions } from "../../state/machine/script-permissions.ts";

export class ReadCommands implements InnerCommands {
  readonly scripts: ScriptRuntime;
  readonly isRead = true;
  readonly find: InnerCommands["find"] = findCallable;
  readonly permissions: ScriptPermissions;
  private readonly contexts: readonly CommandContext[];

  constructor(
    scripts: ScriptRuntime,
    permissions: ScriptPermissions,
    contexts: readonly CommandContext[],
  ) {
    this.scripts = scripts;
    this.permissions = permissions;
    this.contexts = contexts;
  }

  run(spec: CommandSpec, database: number, args: Args, reply: Reply): string | null {
    return runCommand(spec, this.contexts[database], args, reply);
  }

  /** Read-only scripts cannot publish. */
  publish(): void {}
}
