/**
 * PUBLISH and SPUBLISH channel message. Replies with the number of subscribers on all nodes of the
 * group. A client that receives its own message gets it after the reply, and never inside the reply
 * of EXEC.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { MessageKind } from "../../cluster-api.ts";
import { noLeader } from "../../connection/client-relay.ts";
import { subscriptions } from "../../connection/session.ts";
import type { Call } from "../../context.ts";
import { publishToAll } from "../../publishing.ts";
import { command } from "../define.ts";

const flags = ["pubsub", "loading", "stale", "fast"];

function send({ server, client, args, reply, isQueued }: Call, kind: MessageKind): void {
  const channel = args.text(0);
  const message = Buffer.from(args.bytes(1));
  const { pubsub, engine, messages } = server;
  // The command has waited for an earlier write, and this node has been deposed in the meantime.
  if (messages?.isOpen === false) throw new CommandError(noLeader);
  const isImmediate = !isQueued && subscriptions(client.session) === 0;
  if (isImmediate && messages === null) {
    reply.integer(pubsub.deliver(kind, channel, message));
    return;
  }
  const counts = messages === null ? pubsub : pubsub.group;
  reply.integer(kind === "channels" ? counts.receivers(channel) : counts.count(kind, channel));
  if (isImmediate) publishToAll(server, kind, channel, message);
  else engine.afterTransaction(() => publishToAll(server, kind, channel, message));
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
  when: "deferred",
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
  when: "deferred",
  run: (call) => send(call, "shardChannels"),
});
