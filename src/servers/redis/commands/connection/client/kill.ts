/**
 * CLIENT KILL address, or filters (filters.ts). The old form replies +OK or an error, the new form
 * the number of closed connections.
 * @module
 */
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { userSubject } from "../../../audit.ts";
import type { Call, ClientConnection } from "../../../context.ts";
import { adminFlags, command } from "../../define.ts";
import { filteredClients } from "./filters.ts";

function end(call: Call, victims: readonly ClientConnection[]): void {
  const byUser = Map.groupBy(victims, ({ session }) => userSubject(session.user.name));
  call.audit?.about(
    [...byUser].map(([subject, { length }]) => ({ subject, detail: { connections: length } })),
  );
  for (const victim of victims) {
    if (victim === call.client) victim.closeAfterReplies();
    else victim.kill();
  }
}

function killAddress(call: Call): void {
  const address = call.args.text(0);
  const victim = [...call.server.clients.values()].find((client) => client.address === address);
  if (victim === undefined) throw new CommandError("ERR No such client");
  call.reply.ok();
  end(call, [victim]);
}

export const kill = command({
  name: "kill",
  arity: -3,
  flags: adminFlags,
  group: "connection",
  since: "2.4.0",
  summary: "Closes the connections that match an address or filters",
  complexity: "O(connections)",
  arguments:
    "filter{old-format~'ip:port'!2.8.12|new-format*{client-id:integer=ID^2.8.12?|" +
    "client-type=TYPE^2.8.12?{normal=|master=^3.2.0|slave=|replica=^5.0.0|pubsub=}|" +
    "username:string=USER?|addr~'ip:port':string=?|laddr~'ip:port':string=^6.2.0?|skipme=?{" +
    "yes=|no=}|maxage:integer=^7.4.0?}}",
  audited: () => null,
  run: (call) => {
    const { args, reply } = call;
    if (args.count === 1) {
      killAddress(call);
      return;
    }
    const victims = filteredClients(call, true);
    reply.integer(victims.length);
    end(call, victims);
  },
});
