/**
 * PUBSUB CHANNELS, NUMSUB, NUMPAT, SHARDCHANNELS, SHARDNUMSUB: the subscriptions on this node.
 * @module
 */
import { paidMatch } from "../../../../state/commands/glob.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand, SubscriptionKind } from "../../context.ts";
import { serverBudget } from "../budget.ts";
import { bulkLatin1, command, container } from "../define.ts";

const flags = ["pubsub", "loading", "stale"];

const shard = (kind: SubscriptionKind): string => (kind === "shardChannels" ? "shard " : "");
const sinceOf = (kind: SubscriptionKind): string => (kind === "shardChannels" ? "7.0.0" : "2.8.0");

const tooMany = (name: string): string =>
  `ERR unknown subcommand or wrong number of arguments for '${name}'. Try PUBSUB HELP.`;

function names(name: string, kind: SubscriptionKind): ServerCommand {
  return command({
    name,
    arity: -2,
    flags,
    group: "pubsub",
    since: sinceOf(kind),
    summary: `Lists the ${shard(kind)}channels that have subscribers`,
    complexity: "O(channels)",
    arguments: "pattern:pattern?",
    run: (call: Call) => {
      const { server, args, reply } = call;
      if (args.count > 1) throw new CommandError(tooMany(args.first > 0 ? args.text(-1) : name));
      const all = server.pubsub.names(kind);
      const budget = serverBudget(server);
      const found = all.filter(
        (one) => args.count === 0 || paidMatch(budget, args.bytes(0), Buffer.from(one, "latin1")),
      );
      reply.array(found.length);
      for (const one of found) bulkLatin1(call, one);
    },
  });
}

function counts(name: string, kind: SubscriptionKind): ServerCommand {
  return command({
    name,
    arity: -2,
    flags,
    group: "pubsub",
    since: sinceOf(kind),
    summary: `Counts the subscribers of each given ${shard(kind)}channel`,
    complexity: "O(1) per channel",
    arguments: `${shard(kind).trim()}channel?*`,
    run: (call: Call) => {
      const { server, args, reply } = call;
      // Redis replies with an array here, even in RESP3.
      reply.array(args.count * 2);
      for (let i = 0; i < args.count; i++) {
        bulkLatin1(call, args.text(i));
        reply.integer(server.pubsub.count(kind, args.text(i)));
      }
    },
  });
}

const numpat = command({
  name: "numpat",
  arity: 2,
  flags,
  group: "pubsub",
  since: "2.8.0",
  summary: "Counts the distinct patterns that have subscribers",
  run: ({ server, reply }) => reply.integer(server.pubsub.patternCount),
});

export const pubsub = container({
  name: "pubsub",
  arity: -2,
  group: "pubsub",
  since: "2.8.0",
  helpSince: "6.2.0",
  summary: "Shows the subscriptions on this node",
  subcommands: [
    names("channels", "channels"),
    numpat,
    counts("numsub", "channels"),
    names("shardchannels", "shardChannels"),
    counts("shardnumsub", "shardChannels"),
  ],
});
