/**
 * SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE and the unsubscribing commands. One push message
 * per name. Without names an unsubscribing command removes all subscriptions; if there are none, it
 * sends a single message.
 * @module
 */
import { longNamesText } from "../../../../base/long-names.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand } from "../../context.ts";
import type { SubscriptionKind } from "../../pubsub-api.ts";
import { command } from "../define.ts";

const flags = ["pubsub", "noscript", "loading", "stale"];
/** The maximum number of subscriptions per connection. */
const subscriptionsMax = 100_000;

function count({ client }: Call, kind: SubscriptionKind): number {
  const { channels, patterns, shardChannels } = client.session;
  return kind === "shardChannels" ? shardChannels.size : channels.size + patterns.size;
}

function confirm(call: Call, word: string, kind: SubscriptionKind, name: string | null): void {
  call.client.session.subscriptionReport = "due";
  call.reply.unmuted((reply) => {
    reply.push(3);
    reply.bulkText(word);
    if (name === null) reply.nil();
    else reply.bulk(Buffer.from(name, "latin1"));
    reply.integer(count(call, kind));
  });
}

/** Shard channels map to a hash slot, just as keys do. */
function about(
  kind: SubscriptionKind,
): Pick<ServerCommand, "group" | "since" | "keys" | "keySpecs"> {
  if (kind !== "shardChannels") return { group: "pubsub", since: "2.0.0" };
  const keys = { first: 1, last: -1, step: 1 };
  return { group: "pubsub", since: "7.0.0", keys, keySpecs: [{ flags: "not_key" }] };
}

const meant: Record<SubscriptionKind, string> = {
  channels: "channels",
  patterns: "all channels that match glob patterns",
  shardChannels: "shard channels",
};

function join(word: string, kind: SubscriptionKind, syntax: string): ServerCommand {
  return command({
    name: word,
    arity: -2,
    flags: ["denyoom", ...flags],
    ...about(kind),
    channels: kind === "patterns" ? "patterns" : "all",
    summary: `Receives the messages of ${meant[kind]}`,
    complexity: "O(1) per name",
    arguments: syntax,
    run: (call) => {
      const { server, client, args } = call;
      const bytes = client.session.subscribedBytes + 4 * args.totalBytes;
      const isTooLarge = bytes > server.engine.memoryLimits.temporaryMax;
      if (isTooLarge || count(call, kind) + args.count > subscriptionsMax)
        throw new CommandError("ERR too many subscriptions");
      const names = Array.from({ length: args.count }, (_, i) => args.text(i));
      if (!server.pubsub.hasRoomFor(kind, names))
        throw new CommandError(`ERR for subscriptions, ${longNamesText}`);
      // Every node keeps all names, but can evict only its own clients.
      const { group } = server.pubsub;
      const isFull = group.bytes > server.engine.memoryLimits.temporaryMax;
      if (isFull && names.some((name) => group.count(kind, name) === 0))
        throw new CommandError("ERR too many subscriptions on the nodes of this group");
      for (const name of names) {
        server.pubsub.subscribe(client, kind, name);
        confirm(call, word, kind, name);
      }
      server.messages?.subscribed();
      client.refresh();
    },
  });
}

function leave(word: string, kind: SubscriptionKind, syntax: string): ServerCommand {
  return command({
    name: word,
    arity: -1,
    flags,
    ...about(kind),
    summary: `Unsubscribes from ${meant[kind]}`,
    complexity: "O(1) per name",
    arguments: syntax,
    run: (call) => {
      const { server, client, args } = call;
      const given = Array.from({ length: args.count }, (_, i) => args.text(i));
      const names: (string | null)[] = args.count > 0 ? given : [...client.session[kind]];
      if (names.length === 0) names.push(null);
      for (const name of names) {
        if (name !== null) server.pubsub.unsubscribe(client, kind, name);
        confirm(call, word, kind, name);
      }
      client.refresh();
    },
  });
}

export const subscribing: readonly ServerCommand[] = [
  join("subscribe", "channels", "channel*"),
  join("psubscribe", "patterns", "pattern:pattern*"),
  join("ssubscribe", "shardChannels", "shardchannel*"),
  leave("unsubscribe", "channels", "channel?*"),
  leave("punsubscribe", "patterns", "pattern:pattern?*"),
  leave("sunsubscribe", "shardChannels", "shardchannel?*"),
];
