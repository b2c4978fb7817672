/**
 * PUBLISH and SPUBLISH channel message. Replies with the number of subscribers on this node. In a
 * cluster, subscribers on other nodes also receive the message.
 * @module
 */
import type { MessageKind } from "../../cluster-api.ts";
import type { Call } from "../../context.ts";
import { command } from "../define.ts";

const flags = ["pubsub", "loading", "stale", "fast"];

function send({ server, args, reply }: Call, kind: MessageKind): void {
  const channel = args.text(0);
  const message = Buffer.from(args.bytes(1));
  const { pubsub, cluster } = server;
  reply.integer(
    kind === "channels" ? pubsub.publish(channel, message) : pubsub.publishShard(channel, message),
  );
  cluster?.publish(kind, channel, message);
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
