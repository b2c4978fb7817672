/**
 * Disconnects subscribers that may have missed messages. Hazard: with one Redis, a subscriber
 * misses messages only if its connection closes, so libraries reload their state only then.
 * @module
 */
import { isSentinelListener } from "../connection/message-commands.ts";
import { subscriptions } from "../connection/session.ts";
import type { ServerContext, Session } from "../context.ts";
import { invalidationChannel } from "../tracking.ts";

/** False if the connection has subscribed only to what this node publishes itself. */
function readsGroupMessages(session: Session): boolean {
  const own = session.channels.has(invalidationChannel) ? 1 : 0;
  return subscriptions(session) > own && !isSentinelListener(session);
}

/** Each subscriber still receives its earlier messages, but no later one. */
export function closeSubscribers({ clients, pubsub, host }: ServerContext, reason: string): void {
  for (const client of [...clients.values()]) {
    if (!readsGroupMessages(client.session)) continue;
    host.disconnected(client.address, `${reason}; the subscriber must reconnect`);
    pubsub.dropAll(client);
    client.closeAfterReplies();
  }
}
