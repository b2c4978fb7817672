/**
 * PUBLISH and SPUBLISH channel message. Replies with the number of subscribers on all nodes of the
 * group. A client that receives its own message gets it after the reply, and never inside the reply
 * of EXEC.
 * @module
 */
import type { MessageKind } from "../../cluster-api.ts";
import { subscriptions } from "../../connection/session.ts";
import type { Call, ServerContext } from "../../context.ts";
import { command } from "../define.ts";

const flags = ["pubsub", "loading", "stale", "fast"];

/** @returns the number of recipients on this node. */
function deliver(server: ServerContext, kind: MessageKind, channel: string, message: Buffer) {
  const { pubsub, cluster } = server;
  const count =
    kind === "channels" ? pubsub.publish(channel, message) : pubsub.publishShard(channel, message);
  cluster?.publish(kind, channel, message);
  return count;
}

function send({ server, client, args, reply, isQueued }: Call, kind: MessageKind): void {
  const channel = args.text(0);
  const message = Buffer.from(args.bytes(1));
  const { pubsub, engine, cluster } = server;
  const isImmediate = !isQueued && subscriptions(client.session) === 0;
  if (isImmediate && cluster === null) {
    reply.integer(deliver(server, kind, channel, message));
    return;
  }
  const counts = cluster === null ? pubsub : pubsub.group;
  reply.integer(kind === "channels" ? counts.receivers(channel) : counts.count(kind, channel));
  if (isImmediate) deliver(server, kind, channel, message);
  else engine.afterTransaction(() => deliver(server, kind, channel, message));
}

export const publish = command({
  name: "publish",
  arity: 3,
  flags,
  channels: "first",
  group: "pubsub",
  since: "2.0.0",
  summary: "Sends a message to the subscribers of a channel",
  complexity: "O(subscribers + subscribed patterns)",
  arguments: "channel message",
  run: (call) => send(call, "channels"),
});

export const spublish = command({
  name: "spublish",
  arity: 3,
  flags,
  channels: "first",
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "not_key" }],
  group: "pubsub",
  since: "7.0.0",
  summary: "Sends a message to the subscribers of a shard channel",
  complexity: "O(subscribers)",
  arguments: "shardchannel message",
  run: (call) => send(call, "shardChannels"),
});
