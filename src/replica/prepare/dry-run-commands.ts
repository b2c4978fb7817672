/**
 * Runs the commands of a script without changing anything, before the script is proposed. It finds
 * and loads the records that the script needs, whose keys are often not among its arguments. The
 * script sees the old values of keys that it has changed itself, so it may take a different path
 * when its entry is applied.
 * @module
 */

import type { Reply } from "../../resp/reply.ts";
import type { Args } from "../../state/commands/args.ts";
import type { CommandContext, CommandSpec, InnerCommands } from "../../state/commands/command.ts";
import { runCommand } from "../../state/commands/dispatch.ts";
import { CommandRenames } from "../../state/commands/renames.ts";
import type { Keyspace } from "../../state/keyspace/api.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import { findCallable } from "../../state/machine/callable.ts";
import type { ScriptPermissions } from "../../state/machine/script-permissions.ts";
import { AskedChannels } from "./asked-channels.ts";

/** Needed because a loop that waits for its own changes never finishes in a dry run. */
const dryRunFuel = 20_000_000;

/** Loads the records for one command. @throws StrongroomError if one cannot be read. */
export type LoadKeys = (spec: CommandSpec, parsed: unknown, database: number, args: Args) => void;

export class DryRunCommands implements InnerCommands {
  readonly scripts: ScriptRuntime;
  readonly isRead = false;
  readonly fuelMax = dryRunFuel;
  readonly find: InnerCommands["find"] = findCallable;
  readonly permissions: ScriptPermissions;
  readonly subscribers = new AskedChannels();
  renames = CommandRenames.none;
  private readonly keyspace: Keyspace;
  private readonly loadKeys: LoadKeys;

  constructor(
    scripts: ScriptRuntime,
    permissions: ScriptPermissions,
    keyspace: Keyspace,
    loadKeys: LoadKeys,
  ) {
    this.scripts = scripts;
    this.permissions = permissions;
    this.keyspace = keyspace;
    this.loadKeys = loadKeys;
  }

  context(database: number): CommandContext {
    return { keyspace: this.keyspace, db: this.keyspace.database(database), inner: this };
  }

  run(spec: CommandSpec, database: number, args: Args, reply: Reply): string | null {
    try {
      this.loadKeys(spec, spec.parse(args), database, args);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
    }
    return runCommand(spec, this.context(database), args, reply);
  }

  publish(): void {}
}
