/**
 * Lets code other than commands read data through the engine.
 * @module
 */
import { type CommandSpec, defineCommand } from "./command.ts";

/** A read command that writes no reply of its own, and whose lookups appear in no statistics. */
export function look(run: CommandSpec["run"]): CommandSpec {
  return defineCommand<null>({
    name: "look",
    code: 0,
    arity: 2,
    flags: ["readonly"],
    keys: { first: 0, last: 0, step: 0 },
    group: "server",
    summary: "Look at data",
    isOwn: true,
    parse: () => null,
    run,
  }) as CommandSpec;
}
