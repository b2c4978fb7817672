/**
 * For tests of a cluster node that do not concern Pub/Sub: its messages reach only its own clients.
 * @module
 */
import type { GroupMessaging } from "../cluster-api.ts";
import type { ServerContext } from "../context.ts";

export function localMessaging(server: ServerContext): GroupMessaging {
  return {
    isOpen: true,
    isReceiving: true,
    publish: (kind, channel, message) => void server.pubsub.deliver(kind, channel, message),
    mayPublish: () => true,
    catchUp: () => true,
    subscribed() {},
    entryFailed() {},
  };
}
