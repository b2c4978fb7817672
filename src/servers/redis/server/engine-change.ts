/**
 * Connects the server with the engine that runs its commands. A node of a cluster replaces its
 * engine when it has taken the data of another node. The clients stay connected.
 * @module
 */

import type { UserDirectory } from "../../../state/acl/directory.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { Engine, LatencySink } from "../engine-api.ts";
import type { ClientTracking } from "../tracking.ts";
import { holdClients } from "./hold-clients.ts";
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
