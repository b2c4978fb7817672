/**
 * Lets all clients wait while slots are handed over to another group.
 * @module
 */
import { presentSlotError } from "../connection/slots.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { ClientConnection } from "../context.ts";
import type { Client } from "../engine-api.ts";

/** The part that knows which clients have caches. */
interface Caches {
  readonly tracking: { restart(): void };
}

/** @returns the function that ends the wait, once. */
export function holdClients(server: ConnectionServer & Caches): () => void {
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
