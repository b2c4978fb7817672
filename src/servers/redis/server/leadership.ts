/**
 * Adjusts client connections when this node gains or loses leadership.
 * @module
 */

import type { UserDirectory } from "../../../state/acl/directory.ts";
import { User } from "../../../state/acl/user.ts";
import { type ClusterAccess, countFollowers, type RelayedSession } from "../cluster-api.ts";
import type { Connection } from "../connection/connection.ts";
import { loseWatches } from "../connection/lost-watches.ts";
import type { Transport } from "../connection-api.ts";
import type { TrackingTable } from "../context.ts";

/** The parts of the server that depend on the leader. */
interface LedServer {
  readonly cluster: ClusterAccess | null;
  relays: boolean;
  readonly clients: ReadonlyMap<number, Connection>;
  readonly replicas: { readonly countMin: number; readonly lagMax: number };
}

/** Keeps `server.relays` up to date. */
export function followLeadership(server: LedServer): void {
  const { cluster } = server;
  if (cluster === null) return;
  let led = false;
  let hadTerm = false;
  const close = (isAffected: (client: Connection) => boolean): void => {
    for (const client of [...server.clients.values()]) if (isAffected(client)) client.kill();
  };
  const update = (): void => {
    const { leads, isStalled } = cluster.view;
    const hasTerm = leads || isStalled;
    const isCutOff = led && !leads;
    const isDeposed = hadTerm && !hasTerm;
    led = leads;
    hadTerm = hasTerm;
    // On a stalled leader, new commands wait for a leader, as they do on a follower.
    server.relays = !leads || isStalled;
    if (isCutOff || isDeposed) close(awaitsChanges);
    if (isDeposed) for (const client of [...server.clients.values()]) dropLeaderState(client);
  };
  cluster.view.onChange(update);
  update();
}

/** True if the leader has fewer followers than `min-replicas-to-write` requires. */
export function lacksReplicas({ cluster, replicas }: LedServer): boolean {
  const { countMin, lagMax } = replicas;
  return countMin > 0 && lagMax > 0 && countFollowers(cluster) < countMin;
}

/** True if the client would miss the writes of another leader. */
function awaitsChanges(client: Connection): boolean {
  return client.blocked || client.session.tracking !== null;
}

/** Ends the state that is valid only while this node is the leader. */
function dropLeaderState(client: Connection): void {
  const { relayed, session } = client;
  // A watched transaction gets its reply first. If it was relayed, the relay then closes itself.
  if (session.execWatches !== null) return;
  if (!relayed && (session.watches.length > 0 || session.hasLostWatches)) loseWatches(session);
  else if (relayed || session.transaction !== null) {
    client.flush();
    client.kill();
  }
}

/** The components of the server that hold client state. */
interface SessionServer {
  readonly users: UserDirectory;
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

/** Adopts the client's state from the other node, which has already checked its password. */
export function applySession(
  { users, tracking: table }: SessionServer,
  connection: Connection,
  { name, db, protocol, user, tracking }: RelayedSession,
): void {
  // This node may already know that the user was deleted, in which case nothing is allowed.
  const known = users.get(user) ?? new User(user);
  Object.assign(connection.session, { name, db, user: known, authenticated: true });
  connection.protocol = protocol;
  // The client's own node redirects the messages.
  if (tracking !== null) table.enable(connection, { ...tracking, redirect: 0, isBroken: false });
  else table.disable(connection);
  connection.refresh();
}
