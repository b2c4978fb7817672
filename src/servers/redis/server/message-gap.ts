/**
 * Disconnects subscribers that may have missed messages. Hazard: with one Redis, a subscriber
 * misses messages only if its connection closes, so libraries reload their state only then.
 * @module
 */

import type { ClientConnection } from "../client-connection.ts";
import type { MessageKind } from "../cluster-api.ts";
import { isSentinelListener } from "../connection/message-commands.ts";
import { subscriptions } from "../connection/session.ts";
import type { ServerContext } from "../context.ts";
import { switchChannel } from "../pubsub-api.ts";
import type { Session } from "../session.ts";
import { invalidationChannel } from "../tracking.ts";

/** False if the connection has subscribed only to what this node publishes itself. */
function readsGroupMessages(session: Session): boolean {
  const own = session.channels.has(invalidationChannel) ? 1 : 0;
  return subscriptions(session) > own && !isSentinelListener(session);
}

/** Each subscriber still receives its earlier messages, but no later one. */
export function closeSubscribers(
  server: ServerContext,
  reason: string,
  clients: readonly ClientConnection[] = [...server.clients.values()],
): void {
  for (const client of clients) {
    if (!readsGroupMessages(client.session)) continue;
    server.host.disconnected(client.address, `${reason}; the subscriber must reconnect`);
    server.pubsub.dropAll(client);
    client.closeAfterReplies();
  }
}

/** Disconnects only those who would have received a message on this channel. */
export function closeReceivers(server: ServerContext, kind: MessageKind, channel: string): void {
  const receivers: ClientConnection[] = [];
  const note = (client: ClientConnection): false => {
    receivers.push(client);
    return false;
  };
  // A client's message on this channel reaches nobody.
  if (channel !== switchChannel) server.pubsub.deliver(kind, channel, Buffer.alloc(0), note);
  closeSubscribers(
    server,
    "messages were published faster than this node received them",
    receivers,
  );
}
