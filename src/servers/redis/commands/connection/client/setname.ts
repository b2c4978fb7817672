/**
 * CLIENT SETNAME and GETNAME.
 * @module
 */
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { bulkLatin1, command, forAllNodes, sessionFlags } from "../../define.ts";

const nameBytesMax = 4096;

/** Accepts printable characters without spaces, as Redis does. @throws CommandError */
export function checkName(name: string, what = "Client names"): string {
  // CLIENT LIST joins the names of all clients into one string.
  if (name.length > nameBytesMax)
    throw new CommandError(`ERR ${what} cannot be longer than ${nameBytesMax} bytes.`);
  if (!/^[!-~]*$/.test(name))
    throw new CommandError(`ERR ${what} cannot contain spaces, newlines or special characters.`);
  return name;
}

export const setname = command({
  name: "setname",
  tips: forAllNodes,
  arity: 3,
  flags: sessionFlags,
  group: "connection",
  since: "2.6.9",
  summary: "Gives this connection a name",
  arguments: "connection-name",
  run: ({ client, args, reply }) => {
    client.session.name = checkName(args.text(0));
    reply.ok();
  },
});

export const getname = command({
  name: "getname",
  arity: 2,
  flags: sessionFlags,
  group: "connection",
  since: "2.6.9",
  summary: "Shows the name of this connection",
  run: (call) => {
    const { name } = call.client.session;
    if (name === "") call.reply.nil();
    else bulkLatin1(call, name);
  },
});
