/**
 * HELLO [protover [AUTH user password] [SETNAME name]]. A map that describes the server.
 * Selects RESP2 or RESP3 for all further replies.
 * @module
 */

import { redisVersion } from "../../../../resp/version.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { needsPassword } from "../../connection/session.ts";
import type { Call } from "../../context.ts";
import { modeOf, reportsMaster } from "../../identity.ts";
import { writeModules } from "../../modules.ts";
import { command, entryFlags } from "../define.ts";
import { authenticate } from "./auth.ts";
import { checkName } from "./client/setname.ts";

const notAuthenticated =
  "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO " +
  "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP " +
  "protocol version at the same time";

function protocolOf({ args, client }: Call): 2 | 3 {
  if (args.count === 0) return client.protocol;
  const asked = args.int64(0, "ERR Protocol version is not an integer or out of range");
  if (asked < 2n || asked > 3n) throw new CommandError("NOPROTO unsupported protocol version");
  return asked === 2n ? 2 : 3;
}

interface Options {
  readonly user: string;
  readonly password: Buffer | null;
  readonly name: string | null;
}

function optionsOf({ args }: Call): Options {
  let found: Options = { user: "", password: null, name: null };
  for (let i = 1; i < args.count; i++) {
    const left = args.count - i - 1;
    if (args.is(i, "auth") && left >= 2) {
      found = { ...found, user: args.text(i + 1), password: args.bytes(i + 2) };
      i += 2;
    } else if (args.is(i, "setname") && left >= 1) {
      found = { ...found, name: checkName(args.text(i + 1)) };
      i++;
    } else throw new CommandError(`ERR Syntax error in HELLO option '${args.text(i)}'`);
  }
  return found;
}

function about({ reply, client, server }: Call): void {
  const isSentinel = server.dataServer !== null;
  reply.map(isSentinel ? 6 : 7);
  reply.bulkText("server");
  reply.bulkText("redis");
  reply.bulkText("version");
  reply.bulkText(redisVersion);
  reply.bulkText("proto");
  reply.integer(client.protocol);
  reply.bulkText("id");
  reply.integer(client.clientId);
  reply.bulkText("mode");
  if (isSentinel) reply.bulkText("sentinel");
  else {
    reply.bulkText(modeOf(server));
    reply.bulkText("role");
    reply.bulkText(reportsMaster(server) ? "master" : "replica");
  }
  reply.bulkText("modules");
  if (isSentinel) reply.array(0);
  else writeModules(reply);
}

export const hello = command({
  name: "hello",
  arity: -1,
  flags: entryFlags,
  group: "connection",
  since: "6.0.0",
  summary: "Selects RESP2 or RESP3, optionally logs in, and describes the server",
  arguments: "arguments?{protover:integer auth=?{username password} clientname:string=SETNAME?}",
  run: (call: Call) => {
    const { server, client } = call;
    const protocol = protocolOf(call);
    const { user, password, name } = optionsOf(call);
    const greet = (): void => {
      if (needsPassword(server.users, client.session)) throw new CommandError(notAuthenticated);
      if (name !== null) client.session.name = name;
      client.protocol = protocol;
      about(call);
    };
    if (password === null) return greet();
    return authenticate(call, { command: "hello", username: user, password }, greet);
  },
});
