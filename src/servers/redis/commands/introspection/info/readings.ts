/**
 * The costly figures that several sections of INFO use. Clients send INFO whenever they connect, so
 * each figure is read at most once for a reply, and only if one of its sections needs it.
 * @module
 */
import type { NodeStatus } from "../../../../../replica/api/api.ts";
import { memoryOf, typeOf } from "../../../client-info.ts";
import type { ServerContext } from "../../../context.ts";
import type { ProcessStats } from "../../../host.ts";

/** Visits each client once, and keeps nothing of it, because there may be thousands. */
function clientTotals({ clients }: ServerContext) {
  const totals = { bytes: 0, inputMax: 0, outputMax: 0, subscribed: 0, watching: 0, watches: 0 };
  for (const client of clients.values()) {
    const { stats, session } = client;
    totals.bytes += memoryOf({ stats, session });
    totals.inputMax = Math.max(totals.inputMax, stats.queryBytes + stats.queryRoomBytes);
    totals.outputMax = Math.max(totals.outputMax, stats.outputBytes);
    if (typeOf(client) === "pubsub") totals.subscribed++;
    // The watches of a relayed client are counted on its own node.
    if (session.watches.length === 0 || client.relayed) continue;
    totals.watching++;
    totals.watches += session.watches.length;
  }
  return totals;
}

export class Readings {
  readonly #server: ServerContext;
  #status: NodeStatus | undefined;
  #process: ProcessStats | undefined;
  #clients: ReturnType<typeof clientTotals> | undefined;

  constructor(server: ServerContext) {
    this.#server = server;
  }

  get status(): NodeStatus {
    this.#status ??= this.#server.engine.status();
    return this.#status;
  }

  get process(): ProcessStats {
    this.#process ??= this.#server.host.processStats();
    return this.#process;
  }

  get clients(): ReturnType<typeof clientTotals> {
    this.#clients ??= clientTotals(this.#server);
    return this.#clients;
  }
}
