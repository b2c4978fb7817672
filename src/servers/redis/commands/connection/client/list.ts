/**
 * CLIENT LIST [filter ...] (filters.ts) and CLIENT INFO. One line each.
 * @module
 */

import { describe } from "../../../client-info.ts";
import type { Call, ClientConnection } from "../../../context.ts";
import { adminFlags, command, sessionFlags } from "../../define.ts";
import { filteredClients } from "./filters.ts";

/** ID alone lists the connections in the order of the arguments, as in Redis. */
function chosen(call: Call): ClientConnection[] {
  const { server, args } = call;
  const last = args.count - 1;
  const hasOthers = Array.from({ length: Math.max(0, last - 2) }, (_, n) => n + 2).some((at) =>
    /^[a-z]/i.test(args.beginning(at, 1)),
  );
  if (args.count < 2 || !args.is(0, "id") || hasOthers) return filteredClients(call, false);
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
    "client-type=TYPE^5.0.0?{normal=|master=|replica=|pubsub=} client-id:integer=ID^6.2.0?*",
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
  summary: "Shows this connection's line from CLIENT LIST",
  run: (call) => call.reply.verbatim("txt", `${describe(call, call.client)}\n`),
});
