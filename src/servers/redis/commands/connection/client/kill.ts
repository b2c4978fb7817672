/**
 * CLIENT KILL address, or filters ID, TYPE, ADDR, LADDR, USER, SKIPME. The old
 * form replies +OK or an error, the new form the number of closed connections.
 * @module
 */
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { typeOf } from "../../../client-info.ts";
import type { Call, ClientConnection } from "../../../context.ts";
import { adminFlags, command } from "../../define.ts";
import { clientType } from "./list.ts";

type Filter = (client: ClientConnection) => boolean;

/** A filter and its value. SKIPME no sets `skip` to false. */
function filterOf({ args, client, server }: Call, i: number): Filter {
  const value = args.text(i + 1);
  if (args.is(i, "id")) {
    const id = args.int64(i + 1, "ERR client-id should be greater than 0");
    if (id < 1n) throw new CommandError("ERR client-id should be greater than 0");
    return (other) => BigInt(other.id) === id;
  }
  if (args.is(i, "type")) {
    const type = clientType(value);
    return (other) => typeOf(other) === type;
  }
  if (args.is(i, "addr")) return (other) => other.address === value;
  if (args.is(i, "laddr")) return (other) => other.transport.localAddress === value;
  if (args.is(i, "user")) {
    if (server.users.get(value) === undefined)
      throw new CommandError(`ERR No such user '${value}'`);
    return (other) => other.session.user.name === value;
  }
  if (!args.is(i, "skipme")) throw syntaxError();
  if (args.is(i + 1, "no")) return () => true;
  if (args.is(i + 1, "yes")) return (other) => other !== client;
  throw syntaxError();
}

function end(call: Call, victims: readonly ClientConnection[]): void {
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
  summary: "Closes the connections that fit an address or filters",
  complexity: "O(connections)",
  arguments:
    "filter{'ip:port'!2.8.12|new-format*{client-id:integer=ID^2.8.12?|" +
    "normal_master_slave_pubsub=TYPE^2.8.12?{normal=|master=^3.2.0|slave=|replica=^5.0.0|" +
    "pubsub=}|username:string=USER?|'ip:port':string=ADDR?|'ip:port':string=LADDR^6.2.0?|" +
    "yes/no:string=SKIPME?}}",
  audited: () => null,
  run: (call) => {
    const { args, client, reply, server } = call;
    if (args.count === 1) {
      killAddress(call);
      return;
    }
    if (args.count % 2 !== 0) throw syntaxError();
    const filters: Filter[] = [];
    let skipMe = true;
    for (let i = 0; i < args.count; i += 2) {
      filters.push(filterOf(call, i));
      if (args.is(i, "skipme")) skipMe = args.is(i + 1, "yes");
    }
    const victims = [...server.clients.values()].filter(
      (other) => !(skipMe && other === client) && filters.every((fits) => fits(other)),
    );
    reply.integer(victims.length);
    end(call, victims);
  },
});
