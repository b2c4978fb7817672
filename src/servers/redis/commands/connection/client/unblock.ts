/**
 * CLIENT UNBLOCK id [TIMEOUT | ERROR]. 1 if it has ended a blocking command, otherwise 0.
 * In a cluster, that command waits on the leader, wherever its client is connected.
 * @module
 */
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { ClientConnection } from "../../../client-connection.ts";
import { clientWithId } from "../../../client-ids.ts";
import type { Call, ServerContext } from "../../../context.ts";
import { defineGroupCall, requireAll } from "../../../group-calls.ts";
import { adminFlags, command } from "../../define.ts";

interface Unblocking {
  readonly id: number;
  readonly end: "error" | "timeout";
}

/** During a handover, a node can have both a client and its copy. */
function connectionsOf(server: ServerContext, id: number): ClientConnection[] {
  const own = clientWithId(server, id);
  const copies = [...server.copies].filter(({ clientId }) => clientId === id);
  return own === undefined ? copies : [own, ...copies];
}

export const unblockCall = defineGroupCall("unblock", async (server, { id, end }: Unblocking) => {
  const found = connectionsOf(server, id);
  // The blocking command may still be on its way into the log.
  if (!server.relays && found.some(({ awaitsElement, blocked }) => awaitsElement && !blocked))
    await server.engine.pendingWrites();
  return new Promise<boolean>((resolve) => {
    if (!found.some((client) => client.unblock(end, resolve))) resolve(false);
  });
});

async function unblockAnywhere({ server }: Call, request: Unblocking): Promise<boolean> {
  const { cluster } = server;
  if (await unblockCall.here(server, request)) return true;
  if (cluster === null || !server.relays) return false;
  const leader = cluster.view.leader?.nodeId ?? "";
  const answers = await cluster.otherNodes.change(unblockCall, request, [leader]);
  requireAll(answers);
  return answers.results.get(leader) === true;
}

export const unblock = command({
  name: "unblock",
  arity: -3,
  flags: adminFlags,
  group: "connection",
  since: "5.0.0",
  summary: "Unblocks another connection's blocking command",
  arguments: "client-id:integer unblock-type?{timeout=|error=}",
  run: (call) => {
    const { server, args, reply, isQueued } = call;
    if (args.count > 2)
      throw new CommandError(
        "ERR unknown subcommand or wrong number of arguments for 'unblock'. Try CLIENT HELP.",
      );
    if (args.count === 2 && !args.is(1, "timeout") && !args.is(1, "error"))
      throw new CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR");
    const id = Number(args.int64(0));
    const end = args.count === 2 && args.is(1, "error") ? "error" : "timeout";
    const answer = (ended: boolean): void => reply.integer(ended ? 1 : 0);
    const found = connectionsOf(server, id);
    if (isQueued || (!server.relays && !found.some(({ awaitsElement }) => awaitsElement)))
      return answer(found.some((client) => client.unblock(end)));
    return unblockAnywhere(call, { id, end }).then(answer);
  },
});
