/**
 * PUBSUB CHANNELS, NUMSUB, NUMPAT, SHARDCHANNELS, SHARDNUMSUB: the subscriptions of the group.
 * Hazard: a cluster client adds up the answers of all nodes, so only one of them may count for it.
 * See docs/design/clients.md#pubsub.
 * @module
 */
import { paidMatch } from "../../../../state/commands/glob.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand } from "../../context.ts";
import { modeOf } from "../../identity.ts";
import { requireKnown } from "../../known-state.ts";
import type { SubscriptionKind, Subscriptions } from "../../pubsub-api.ts";
import { serverBudget } from "../budget.ts";
import { bulkLatin1, command, container } from "../define.ts";

const flags = ["pubsub", "loading", "stale"];

const shard = (kind: SubscriptionKind): string => (kind === "shardChannels" ? "shard " : "");
const sinceOf = (kind: SubscriptionKind): string => (kind === "shardChannels" ? "7.0.0" : "2.8.0");

const tooMany = (name: string): string =>
  `ERR unknown subcommand or wrong number of arguments for '${name}'. Try PUBSUB HELP.`;

const none: Subscriptions = { names: () => [], count: () => 0, patternCount: 0 };

const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(":"));

/**
 * Valkey GLIDE's cluster client asks all nodes, without sending READONLY. Unlike its standalone
 * client, it has a second connection to each node, which always has the same name.
 */
function isGlideCluster({ server, client }: Call): boolean {
  if (!client.session.libName.startsWith("Glide")) return false;
  for (const { session, address } of server.clients.values()) {
    if (session.name !== "glide_management_connection") continue;
    if (hostOf(address) === hostOf(client.address)) return true;
  }
  return false;
}

/**
 * A cluster client sends READONLY to the nodes that it takes for replicas. It may never learn of a
 * handover, and then still gets the group's answer from the former leader.
 */
function answersForGroup(call: Call): boolean {
  const { server } = call;
  const { session } = call.client;
  if (server.cluster === null || modeOf(server) === "standalone") return true;
  const { leader, self, members, isConfirmedLeader } = server.cluster.view;
  // Only cluster clients can use several groups.
  if (requireKnown(server.engine).slots.table?.includes(0)) return isConfirmedLeader;
  if (isGlideCluster(call)) return isConfirmedLeader;
  if (!session.localReads) return true;
  if (!members.some(({ alive, incarnation }) => alive && incarnation === session.countingLeader))
    session.countingLeader = leader?.incarnation ?? null;
  return session.countingLeader === self.incarnation;
}

const visibleTo = (call: Call): Subscriptions =>
  answersForGroup(call) ? call.server.pubsub.group : none;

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
      const all = visibleTo(call).names(kind);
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
      const { args, reply } = call;
      const visible = visibleTo(call);
      // Redis replies with an array here, even in RESP3.
      reply.array(args.count * 2);
      for (let i = 0; i < args.count; i++) {
        bulkLatin1(call, args.text(i));
        reply.integer(visible.count(kind, args.text(i)));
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
  run: (call) => call.reply.integer(visibleTo(call).patternCount),
});

export const pubsub = container({
  name: "pubsub",
  arity: -2,
  group: "pubsub",
  since: "2.8.0",
  helpSince: "6.2.0",
  summary: "Shows the subscriptions",
  subcommands: [
    names("channels", "channels"),
    numpat,
    counts("numsub", "channels"),
    names("shardchannels", "shardChannels"),
    counts("shardnumsub", "shardChannels"),
  ],
});
