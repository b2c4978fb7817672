/**
 * Sends a message to its subscribers, on whichever nodes they are. In a cluster, these functions
 * have no effect on a follower, which receives all messages from the leader.
 * @module
 */
import type { MessageKind } from "./cluster-api.ts";
import type { ServerContext } from "./context.ts";

export function publishInGroup(
  { messages, pubsub }: ServerContext,
  kind: MessageKind,
  channel: string,
  message: Buffer,
): void {
  if (messages === null) pubsub.deliver(kind, channel, message);
  else messages.publish(kind, channel, message);
}

/** Like `publishInGroup`, but an ordinary channel also reaches the other groups. */
export function publishToAll(
  server: ServerContext,
  kind: MessageKind,
  channel: string,
  message: Buffer,
): void {
  publishInGroup(server, kind, channel, message);
  if (kind === "channels" && server.messages?.isOpen === true)
    server.cluster?.publishBeyond(channel, message);
}
