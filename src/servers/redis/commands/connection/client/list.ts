/**
 * CLIENT LIST [TYPE type] [ID id ...] and CLIENT INFO. One line each.
 * @module
 */
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { describe, typeOf } from "../../../client-info.ts";
import type { Call, ClientConnection } from "../../../context.ts";
import { adminFlags, command, sessionFlags } from "../../define.ts";

/** Parses a client type. @throws CommandError */
export function clientType(word: string): string {
  const known = ["normal", "pubsub", "master", "replica"];
  const lower = word.toLowerCase();
  if (lower === "slave") return "replica";
  if (!known.includes(lower)) throw new CommandError(`ERR Unknown client type '${word}'`);
  return lower;
}

function chosen({ server, args }: Call): ClientConnection[] {
  const all = [...server.clients.values()];
  if (args.count === 0) return all;
  if (args.count === 2 && args.is(0, "type")) {
    const type = clientType(args.text(1));
    return all.filter((client) => typeOf(client) === type);
  }
  if (args.count < 2 || !args.is(0, "id")) throw syntaxError();
  const found: ClientConnection[] = [];
  for (let i = 1; i < args.count; i++) {
    const client = server.clients.get(Number(args.int64(i, "ERR Invalid client ID")));
    if (client !== undefined) found.push(client);
  }
  return found;
}

export const list = command({
  name: "list",
  tips: ["nondeterministic_output"],
  arity: -2,
  flags: adminFlags,
  group: "connection",
  since: "2.4.0",
  summary: "Describes each connection of this node in one line",
  complexity: "O(connections)",
  arguments:
    "normal_master_replica_pubsub=TYPE^5.0.0?{normal=|master=|replica=|pubsub=} " +
    "id=^6.2.0?{client-id:integer*}",
  run: (call) => {
    const lines = chosen(call).map((client) => `${describe(call, client)}\n`);
    call.reply.verbatim("txt", lines.join(""));
  },
});

export const info = command({
  name: "info",
  tips: ["nondeterministic_output"],
  arity: 2,
  flags: sessionFlags,
  group: "connection",
  since: "6.2.0",
  summary: "Shows this connection's line of CLIENT LIST",
  run: (call) => call.reply.verbatim("txt", `${describe(call, call.client)}\n`),
});
