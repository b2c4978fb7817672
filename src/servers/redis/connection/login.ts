/**
 * The one rule for every kind of login: a password, a certificate, or none at all.
 *
 * A login is decided after the user barrier, so it sees every acknowledged revocation. If no leader
 * answers, it is decided from the node's last users instead, and is *provisional*. The client can
 * then examine the node, but any command that reveals data or changes something waits for the
 * barrier. After that, the login is decided again, and a different result closes the connection.
 *
 * As in Redis, a connection outlives its password, so a confirmed login is never decided again.
 * It does become provisional while its node is cut off, because its user may be revoked meanwhile.
 * See docs/design/clients.md#logins.
 * @module
 */

import type { StrongroomError } from "../../../base/errors.ts";
import { refusalText } from "../../../replica/api/refusal-text.ts";
import type { LeaderWait } from "../../../replica/api/user-barrier.ts";
import type { User } from "../../../state/acl/user.ts";
import type { Args } from "../../../state/commands/args.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { ServerContext, TableEntry } from "../context.ts";
import type { Session } from "../session.ts";
import { noLeader } from "./client-relay.ts";
import { isQueued } from "./command-checks.ts";
import { isOfSentinelListener } from "./message-commands.ts";

/** Half of the time for which a change of the users waits for a follower that is behind. */
const refreshMs = 500;

/** What probes, operators and the handshakes of client libraries need. */
const provisionalCommands = new Set(
  `acl|whoami asking client|capa client|getname client|id client|info client|no-touch client|reply
  client|setinfo client|setname cluster|info cluster|keyslot cluster|myid cluster|myshardid
  cluster|nodes cluster|replicas cluster|shards cluster|slaves cluster|slots command command|count
  command|docs command|getkeys command|info command|list discard echo hello info multi ping readonly
  readwrite role select sentinel|ckquorum sentinel|get-master-addr-by-name sentinel|master
  sentinel|masters sentinel|myid sentinel|replicas sentinel|sentinels sentinel|slaves
  time`.split(/\s+/),
);

/** The error reply if the barrier has failed. */
export function unconfirmedText(failure: StrongroomError): string {
  return failure.code === "CLUSTER_NO_LEADER" ? noLeader : refusalText(failure);
}

/**
 * Calls `decide` with the result of the user barrier.
 * @returns undefined if it has done so without waiting, as on a leader.
 */
export function afterBarrier(
  { userBarrier }: ServerContext,
  wait: LeaderWait,
  decide: (failure: StrongroomError | null) => void,
): Promise<void> | undefined {
  if (!userBarrier.isCurrent) return userBarrier.pass(wait).then(decide);
  decide(null);
  return undefined;
}

/**
 * Logs the connection in as the user that `find` returns, or logs it out if there is none.
 * @param failure - The result of the barrier.
 */
export function setLogin(
  server: ServerContext,
  client: ClientConnection,
  find: () => User | null,
  failure: StrongroomError | null,
): void {
  const { session } = client;
  const user = find();
  session.user = user ?? server.users.default;
  session.authenticated = user !== null;
  const decideAgain = (): void => {
    if (find()?.name === user?.name && !session.user.isDeleted)
      setLogin(server, client, find, null);
    else client.revoke();
  };
  session.provisional = failure === null ? null : { decideAgain };
  client.refresh();
}

/**
 * Decides the login of a new connection, which has no command to which an error could be the reply.
 * Old users cannot show that it is invalid, so in that case the decision waits for current ones.
 * @param decided - Called once, after the decision.
 */
export function loginImplicitly(
  server: ServerContext,
  client: ClientConnection,
  find: () => User | null,
  decided?: () => void,
): Promise<void> | undefined {
  const decide = (failure: StrongroomError | null): void => {
    const isPostponed = failure !== null && find() === null;
    setLogin(server, client, find, failure);
    if (isPostponed) client.session.provisional = { decideAgain: () => decide(null) };
    else decided?.();
  };
  return afterBarrier(server, "brief", decide);
}

/** Logs a new or reset connection in as "default", if that user needs no password. */
export function loginByDefault(server: ServerContext, client: ClientConnection) {
  const { users, userBarrier } = server;
  if (userBarrier.isCurrent || (users.isKnown && !users.isOpen)) return undefined;
  return loginImplicitly(server, client, () => users.anonymous);
}

/** Makes a confirmed login wait for the barrier again, which enforces the changes of its user. */
export function suspendLogin(client: ClientConnection): void {
  const { session } = client;
  if (!session.authenticated || session.provisional !== null) return;
  const decideAgain = (): void => {
    session.provisional = null;
    client.refresh();
  };
  session.provisional = { decideAgain };
  client.refresh();
}

/** True if a command must wait for `confirmLogin`. */
export function needsConfirmation(
  server: ServerContext,
  session: Session,
  entry: TableEntry,
  args: Args,
): boolean {
  // A connection without a login is served only for as long as no password is required.
  const isTolerated = !session.authenticated && server.relays && server.users.isOpen;
  if (session.provisional === null && !isTolerated) return false;
  // With fewer arguments, HELLO has no AUTH option.
  const isGreeting = entry.name === "hello" && args.count < 4;
  if (entry.flags.has("no_auth") && !isGreeting) return false;
  // The decision was postponed, so neither NOAUTH nor a reply would be justified.
  if (!session.authenticated && !isTolerated) return true;
  if (session.transaction !== null && isQueued(entry)) return false;
  return !provisionalCommands.has(entry.name) && !isOfSentinelListener(entry, args, session);
}

/** @returns the error for the waiting command, or null. It may close the connection. */
export async function confirmLogin(server: ServerContext, client: ClientConnection) {
  const failure = await server.userBarrier.pass("failover");
  const { session } = client;
  if (failure === null) {
    if (!client.closed) session.provisional?.decideAgain();
    return null;
  }
  // A postponed login also refuses SELECT and MULTI, without which the rest must not run.
  if (session.provisional !== null && !session.authenticated)
    session.provisional = { decideAgain: () => client.revoke() };
  return unconfirmedText(failure);
}

/**
 * Passes the barrier regularly. That confirms the logins of idle connections, and enforces changed
 * permissions on a node that is not applying the log.
 * @returns a function that stops it.
 */
export function keepUsersCurrent(server: ServerContext): () => void {
  const refresh = async (): Promise<void> => {
    cancel = server.host.later(refreshMs, refresh);
    const earlier = new Map<ClientConnection, Session["provisional"]>();
    for (const client of server.clients.values())
      if (client.session.provisional !== null) earlier.set(client, client.session.provisional);
    if ((await server.userBarrier.pass("brief")) !== null) return;
    for (const [client, login] of earlier)
      if (!client.closed && client.session.provisional === login) login?.decideAgain();
  };
  let cancel = server.host.later(refreshMs, refresh);
  return () => cancel();
}
