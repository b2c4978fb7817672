/**
 * Adjusts client connections when this node gains or loses leadership, or is cut off.
 * @module
 */

import { User } from "../../../state/acl/user.ts";
import type { UserDirectory } from "../../../stored-settings/users.ts";
import { countFollowers, type RelayedSession } from "../cluster-api.ts";
import type { Connection } from "../connection/connection.ts";
import { suspendLogin } from "../connection/login.ts";
import { isSentinelListener } from "../connection/message-commands.ts";
import { subscriptions } from "../connection/session.ts";
import type { Transport } from "../connection-api.ts";
import type { ServerContext, TrackingTable } from "../context.ts";
import type { Host } from "../host.ts";

/** After a pause of this process, timers run before the replies that have arrived are read. */
const unreadReplyMs = 200;

/** The parts of the server that depend on the leader. */
interface LedServer extends ServerContext {
  relays: boolean;
  readonly writers: { wake(): void };
  readonly clients: ReadonlyMap<number, Connection>;
}

/** Keeps `server.relays` up to date. */
export function followLeadership(server: LedServer): void {
  const { cluster } = server;
  if (cluster === null) return;
  let wasLogging = false;
  let hadTerm = false;
  let served = false;
  let wasCutOff = false;
  let readLocally = false;
  const update = (): void => {
    const { leads, isStalled, isHandingOver, isCutOff, mayReadLocally } = cluster.view;
    const steps: ((client: Connection) => void)[] = [];
    const isLogging = leads || isHandingOver;
    const hasTerm = leads || isStalled;
    if (wasLogging && !isLogging) steps.push(closeIfBlocked);
    if (hadTerm && !hasTerm) steps.push(isHandingOver ? drainRelay : closeRelay);
    // Once the lease has expired, another leader may change what these clients have cached.
    const serves = leads && !isStalled;
    if (served && !serves) steps.push(isStalled ? dropCache : (client) => client.renewTracking());
    if (readLocally && !mayReadLocally) steps.push((client) => dropLocalCache(server, client));
    if (isCutOff && !wasCutOff)
      steps.push((client) => closeIfWaiting(server, client), suspendLogin);
    wasLogging = isLogging;
    hadTerm = hasTerm;
    served = serves;
    wasCutOff = isCutOff;
    readLocally = mayReadLocally;
    // On a stalled leader, new commands wait for a leader, as they do on a follower.
    server.relays = !serves;
    for (const step of steps) for (const client of [...server.clients.values()]) step(client);
    server.writers.wake();
  };
  cluster.view.onChange(update);
  update();
}

/** True if the leader has fewer followers than `min-replicas-to-write` requires. */
export function lacksReplicas({ cluster, replicas }: LedServer): boolean {
  const { countMin, lagMax } = replicas;
  return countMin > 0 && lagMax > 0 && countFollowers(cluster) < countMin;
}

/** This node can no longer end the wait through the log, as a handover does. */
function closeIfBlocked(client: Connection): void {
  if (client.blocked) client.kill();
}

function dropCache(client: Connection): void {
  if (client.relayed && client.session.tracking !== null) client.changed(null);
  else client.renewTracking();
}

/** This node no longer applies the log, so it would not notice changes to what it has served. */
function dropLocalCache({ tracking }: ServerContext, client: Connection): void {
  if (client.session.localReads) tracking.report(client, null);
}

/** A blocked, tracking or subscribed client takes silence to mean that nothing has happened. */
function closeIfWaiting(server: ServerContext, client: Connection): void {
  const { session } = client;
  const close = (): void => {
    server.host.disconnected(client.address, "this node is cut off from its group");
    client.flush();
    client.kill();
  };
  const isListening = subscriptions(session) > 0 && !isSentinelListener(session);
  if (isListening || session.tracking !== null) close();
  else if (client.awaitsElement)
    server.host.later(unreadReplyMs, () => {
      if (!client.closed && client.awaitsElement && server.cluster?.view.isCutOff) close();
    });
}

function drainRelay({ transport }: Connection): void {
  transport.drain?.(null);
}

/** After a failover, the client may have moved on, so its old commands must not be passed on. */
function closeRelay(client: Connection): void {
  if (!client.relayed) return;
  client.flush();
  client.kill();
}

/** The components of the server that hold client state. */
interface SessionServer {
  readonly users: UserDirectory;
  readonly host: Host;
  readonly tracking: TrackingTable;
}

/** Creates the connection of a client that is connected to another node. */
export function addRelayed(
  server: SessionServer & { add(transport: Transport): Connection },
  transport: Transport,
  session: RelayedSession,
): Connection {
  const connection = server.add(transport);
  applySession(server, connection, session);
  return connection;
}

/** Adopts the client's state from the other node, which has confirmed its login. */
export function applySession(
  { users, host, tracking: table }: SessionServer,
  connection: Connection,
  relayed: RelayedSession,
): void {
  const { name, db, protocol, user, generation, tracking, noTouch } = relayed;
  const { passwordDigest, usesCertificate } = relayed;
  // This node may already know that the user was deleted, in which case nothing is allowed.
  const found = users.generationOf(user) === generation ? users.get(user) : undefined;
  if (found === undefined) host.later(0, () => connection.revoke());
  const known = found ?? User.deleted(user);
  Object.assign(connection.session, { name, db, noTouch, user: known, authenticated: true });
  Object.assign(connection.session, { passwordDigest, usesCertificate });
  connection.protocol = protocol;
  // The client's own node redirects the messages.
  if (tracking !== null) table.enable(connection, { ...tracking, redirect: 0, isBroken: false });
  else table.disable(connection);
  connection.refresh();
}
