/**
 * CLIENT KILL address, or filters (filters.ts). The old form replies +OK or an error, the new form
 * the number of closed connections. Each node of the group closes its own clients. Hazard: the
 * leader's copy of a closed client could still run a command or take an element after the reply,
 * so a second step closes the copies.
 * @module
 */
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { userSubject } from "../../../audit.ts";
import type { ClientConnection } from "../../../client-connection.ts";
import { copiesExcept, ownClients } from "../../../client-ids.ts";
import type { Asker } from "../../../client-info.ts";
import type { Call } from "../../../context.ts";
import { argsOf, defineGroupCall, requireAll, wordsOf } from "../../../group-calls.ts";
import { adminFlags, command } from "../../define.ts";
import { parseFilters, type Selection } from "./filters.ts";

type Victim = readonly [id: number, auditSubject: string];

interface Killing {
  readonly words: readonly string[];
  /** The id of the client that has sent the command. It must get its reply first. */
  readonly caller: number;
}

interface KillingCopies extends Killing {
  readonly closed: readonly number[];
  /** The nodes that have closed their clients. The filters apply to the copies of all others. */
  readonly answered: readonly string[];
}

/** @throws CommandError */
function selectionOf(asker: Asker): Selection {
  if (asker.args.count > 1) return parseFilters(asker, true);
  const given = asker.args.text(0);
  return { fits: ({ address }) => address === given, skipsMe: false, fitsCopies: true };
}

function victimOf({ clientId, session }: ClientConnection): Victim {
  return [clientId, userSubject(session.user.name)];
}

function close(clients: readonly ClientConnection[], caller: number): Victim[] {
  const others = clients.filter(({ clientId }) => clientId !== caller);
  for (const client of others) client.kill();
  return others.map(victimOf);
}

export const killCall = defineGroupCall("kill", (server, { words, caller }: Killing) => {
  const { fits } = selectionOf({ server, args: argsOf(words), client: null });
  return close(ownClients(server).filter(fits), caller);
});

export const killCopiesCall = defineGroupCall("kill-copies", (server, request: KillingCopies) => {
  const { fits, fitsCopies } = selectionOf({ server, args: argsOf(request.words), client: null });
  const closed = new Set(request.closed);
  const ofClosed = [...server.copies].filter(({ clientId }) => closed.has(clientId));
  const ofSilent = fitsCopies ? copiesExcept(server, request.answered).filter(fits) : [];
  return close([...ofClosed, ...ofSilent], request.caller);
});

/** Adds the other nodes' clients to `victims`. @throws CommandError if some may remain. */
async function killInGroup({ server }: Call, request: Killing, victims: Map<number, string>) {
  const { otherNodes, view } = server.cluster!;
  const add = (found: Iterable<Victim[]>): void => {
    for (const [id, subject] of [...found].flat()) victims.set(id, subject);
  };
  const owners = await otherNodes.change(killCall, request);
  add(owners.results.values());
  const answered = [view.self.nodeId, ...owners.results.keys()];
  const second = { ...request, closed: [...victims.keys()], answered };
  add([killCopiesCall.here(server, second)]);
  const holders = await otherNodes.change(killCopiesCall, second, answered);
  add(holders.results.values());
  const { words } = request;
  const namesOne = words.length === 1 || (words.length === 2 && /^(id|addr)$/i.test(words[0]));
  const isFound = namesOne && victims.size > 0;
  if (!isFound || owners.failures.has(view.leader?.nodeId ?? "")) requireAll(owners);
  requireAll(holders);
}

function run(call: Call): Promise<void> | void {
  const { server, client, args, reply } = call;
  const { fits, skipsMe } = selectionOf(call);
  const isOldForm = args.count === 1;
  const request = { words: wordsOf(args), caller: client.clientId };
  const endsSelf = !skipsMe && fits(client);
  const victims = new Map(killCall.here(server, request));
  const audit = (): void => {
    const byUser = Map.groupBy(victims.values(), (subject) => subject);
    call.audit?.about(
      [...byUser].map(([subject, { length }]) => ({ subject, detail: { connections: length } })),
    );
  };
  const finish = (): void => {
    if (isOldForm && victims.size === 0) throw new CommandError("ERR No such client");
    if (isOldForm) reply.ok();
    else reply.integer(victims.size);
    if (endsSelf) client.closeAfterReplies();
  };
  if (endsSelf) victims.set(...victimOf(client));
  if (server.cluster !== null) {
    const killing = killInGroup(call, request, victims);
    if (!call.isQueued) return killing.finally(audit).then(finish);
    killing.catch((error) => server.host.report(error));
    for (const victim of killCopiesCall.here(server, { ...request, closed: [], answered: [] }))
      victims.set(...victim);
  }
  audit();
  finish();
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
  run,
});
