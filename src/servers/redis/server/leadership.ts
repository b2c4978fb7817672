/**
 * Adapts the connections of clients when this node begins or ceases to lead the cluster.
 * @module
 */

import type { UserDirectory } from "../../../state/acl/directory.ts";
import { User } from "../../../state/acl/user.ts";
import { type ClusterAccess, countFollowers, type RelayedSession } from "../cluster-api.ts";
import type { Connection } from "../connection/connection.ts";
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
  const update = (): void => {
    const led = !server.relays;
    server.relays = !cluster.view.leads;
    if (led && server.relays) for (const client of [...server.clients.values()]) depose(client);
  };
  cluster.view.onChange(update);
  update();
}

/** True if fewer nodes follow the leader than `min-replicas-to-write` asks for. */
export function lacksReplicas({ cluster, replicas }: LedServer): boolean {
  const { countMin, lagMax } = replicas;
  return countMin > 0 && lagMax > 0 && countFollowers(cluster) < countMin;
}

/** Closes a connection that needs the state it has at this node. All others go on. */
function depose(client: Connection): void {
  const { transaction, watches, tracking } = client.session;
  const holdsState = transaction !== null || watches.length > 0 || tracking !== null;
  if (client.relayed || client.blocked || holdsState) client.kill();
}

/** The parts of the server that keep the state of clients. */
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

/** Takes over the state that the client has at the other node, which has checked its password. */
export function applySession(
  { users, tracking: table }: SessionServer,
  connection: Connection,
  { name, db, protocol, user, tracking }: RelayedSession,
): void {
  // This node may know already that the user was deleted. Then nothing is allowed.
  const known = users.get(user) ?? new User(user);
  Object.assign(connection.session, { name, db, user: known, authenticated: true });
  connection.protocol = protocol;
  // The client's own node redirects the messages.
  if (tracking !== null) table.enable(connection, { ...tracking, redirect: 0, isBroken: false });
  else table.disable(connection);
  connection.refresh();
}
