/**
 * The interface of a DEBUG subcommand. DEBUG is a single command in Redis's command table, so its
 * subcommands have no entries there. DEBUG checks their arguments when it runs.
 * @module
 */
import type { Call } from "../../../context.ts";

export interface DebugSubcommand {
  /** In lower case. */
  readonly name: string;
  /** Arguments after the name, for HELP. See `CommandDocs`. */
  readonly arguments: string;
  readonly summary: string;
  /** Number of arguments after the name. */
  readonly argumentsMin: number;
  readonly argumentsMax: number;
  /** True if the reply is asynchronous, which is not allowed inside a transaction. */
  readonly later?: true;
  /** `args` start after the subcommand name. */
  run(call: Call): void | Promise<void>;
}
