/**
 * Defines the writes that change replicated text rows: the ACL users, a group's slots, and the
 * index definitions that it copies from another group. Clients cannot call them. The arguments for
 * each row are its name, its expected value and its new value. An empty value means that the row
 * does not exist. If a row has changed in the meantime, the write has no effect, and the proposer
 * decides again.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Keyspace } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { RowChange, TextRows } from "../../keyspace/stored-rows.ts";
import type { Args } from "../args.ts";
import { type CommandSpec, defineCommand } from "../command.ts";

/** The reply if a row does not have the expected value. */
export const rowsChanged = "ERR a row has changed in between";

/** @throws StrongroomError FORMAT_RANGE. Replicas must not differ, so the node halts. */
function parse(args: Args): readonly RowChange[] {
  if (args.count % 3 !== 0) throw new StrongroomError("FORMAT_RANGE", "a change of rows");
  const changes: RowChange[] = [];
  for (let at = 0; at < args.count; at += 3)
    changes.push({ name: args.text(at), from: args.text(at + 1), to: args.text(at + 2) });
  return changes;
}

export function changeRows(
  about: Pick<CommandSpec, "name" | "code" | "summary">,
  rowsOf: (keyspace: Keyspace) => TextRows,
): CommandSpec<readonly RowChange[]> {
  return defineCommand<readonly RowChange[]>({
    ...about,
    arity: -4,
    flags: ["write"],
    keys: { first: 0, last: 0, step: 0 },
    group: "server",
    isOwn: true,
    parse,
    run({ keyspace }, changes, reply) {
      const rows = rowsOf(keyspace);
      for (const { name, from } of changes)
        if ((rows.all.get(name) ?? "") !== from) throw new CommandError(rowsChanged);
      for (const { name, to } of changes) rows.set(name, to);
      reply.ok();
    },
  });
}
