/**
 * Connects the server with the engine that runs its commands. A node of a cluster replaces its
 * engine when it has taken the data of another node. The clients stay connected.
 * @module
 */

import type { UserDirectory } from "../../../state/acl/directory.ts";
import { presentSlotError } from "../connection/slots.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { ClientConnection } from "../context.ts";
import type { Client, Engine, LatencySink } from "../engine-api.ts";
import type { ClientTracking } from "../tracking.ts";
import { observeScripts } from "./pubsub.ts";

interface EngineServer extends Omit<ConnectionServer, "engine">, LatencySink {
  engine: Engine;
  isDivided: boolean;
  readonly tracking: ClientTracking;
  readonly users: UserDirectory;
  readonly expires: boolean;
  setActiveExpiry(on: boolean): void;
}

/** Parameters that the server passes on to the engine. */
const passedOn = ["notify-keyspace-events", "maxmemory-policy"];

export function observeEngine(server: EngineServer): void {
  const { probe, slots } = server.engine;
  observeScripts(server);
  const slotsChanged = (): void => {
    server.isDivided = slots.table !== null;
  };
  slots.onChange = slotsChanged;
  slotsChanged();
  server.engine.holdClients = () => holdClients(server);
  probe.sink = server;
  probe.sampling = true;
}

/** Clients with cached values are told that all keys may have changed. */
export function replaceEngine(server: EngineServer, engine: Engine): void {
  const { onReady } = server.engine;
  server.engine.onReady = null;
  engine.onReady = onReady;
  server.engine = engine;
  observeEngine(server);
  server.users.use(engine.users);
  server.tracking.restart();
  server.setActiveExpiry(server.expires);
  for (const name of passedOn) server.settings.set(name, server.settings.get(name) ?? "");
  // Some clients wait for the former engine.
  onReady?.();
}

/** Lets all clients wait while slots move. @returns the function that ends the wait, once. */
function holdClients(server: EngineServer): () => void {
  const release = server.pause.hold("all");
  return () => {
    release();
    // Another node will tell of changes of the moved keys.
    server.tracking.restart();
    for (const client of server.clients.values())
      if (client.blocked) redirectWaiting(server, client);
  };
}

/** Ends a blocking command whose keys belong to another node now. */
function redirectWaiting(server: ConnectionServer, client: ClientConnection): void {
  const waiting = server.engine.blocked.commandOf(client as unknown as Client);
  const entry = waiting === null ? undefined : server.entryOf.get(waiting.spec);
  if (waiting === null || entry === undefined) return;
  const error = presentSlotError(server, client, entry, waiting.args);
  if (error !== null) client.unblock({ error });
}
