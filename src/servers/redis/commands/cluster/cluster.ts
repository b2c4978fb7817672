/**
 * CLUSTER … and ASKING. With `cluster-enabled no`, a node refuses both like a standalone Redis
 * server, except for CLUSTER FAILOVER. A cluster assigns its slots and finds its nodes
 * automatically, so the commands for doing that manually are always refused.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand } from "../../context.ts";
import { command, container } from "../define.ts";
import { clusterFailover } from "./cluster/failover.ts";
import { clusterInfo } from "./cluster/info.ts";
import { countkeysinslot, getkeysinslot, keyslot } from "./cluster/keysinslot.ts";
import { nodes, replicas } from "./cluster/nodes.ts";
import { clusterOf, nodeIdOf, requireClusterEnabled } from "./cluster/nodes-of.ts";
import { shards } from "./cluster/shards.ts";
import { slots } from "./cluster/slots.ts";

function refuse(): void {
  throw new CommandError("ERR the cluster manages its nodes and slots by itself");
}

const read = ["loading", "stale"];
const admin = ["admin", ...read];
const change = ["admin", "stale", "no_async_loading"];

/** The reply depends on the node and on time. */
const varies = { tips: ["nondeterministic_output"] };
const ofAll = { ...varies, complexity: "O(nodes)" };
const late = { since: "7.0.0" };
const ofNode = { arguments: "node-id" };
const ofSlots = { arguments: "slot:integer*" };
const ofRanges = {
  ...late,
  arguments: "range*{start-slot:integer end-slot:integer}",
};
const followers = {
  ...ofAll,
  ...ofNode,
  summary: "Lists the followers of a leader",
  run: replicas,
};

/** Defines a subcommand, which is refused unless `more` contains `run`. */
function sub(name: string, arity: number, flags: string[], more: Partial<ServerCommand> = {}) {
  const summary = "Always fails, because the cluster manages its nodes and slots automatically";
  const parts = { name, arity, flags, since: "3.0.0", summary, run: refuse };
  return command({ group: "cluster", ...parts, ...more });
}

const subcommands = [
  sub("addslots", -3, change, ofSlots),
  sub("addslotsrange", -4, change, ofRanges),
  sub("bumpepoch", 2, change, varies),
  sub("count-failure-reports", 3, admin, { ...varies, ...ofNode }),
  sub("countkeysinslot", 3, ["stale"], {
    summary: "Counts this node's keys in a slot",
    complexity: "O(keys of the database)",
    arguments: "slot:integer",
    run: countkeysinslot,
  }),
  sub("delslots", -3, change, ofSlots),
  sub("delslotsrange", -4, change, ofRanges),
  sub("failover", -2, change, {
    summary: "Hands leadership of this node's group to another node",
    arguments: "options?{force=|takeover=}",
    answersLater: () => true,
    run: clusterFailover,
  }),
  sub("flushslots", 2, change),
  sub("forget", 3, change, ofNode),
  sub("getkeysinslot", 4, ["stale"], {
    ...varies,
    summary: "Lists some of this node's keys in a slot",
    complexity: "O(keys of the database)",
    arguments: "slot:integer count:integer",
    run: getkeysinslot,
  }),
  sub("info", 2, read, { ...ofAll, summary: "Reports the cluster's health", run: clusterInfo }),
  sub("keyslot", 3, read, { summary: "Computes a key's slot", arguments: "key", run: keyslot }),
  sub("links", 2, read, { ...varies, ...late }),
  sub("meet", -4, change, { arguments: "ip port:integer cluster-bus-port:integer^4.0.0?" }),
  sub("myid", 2, read, {
    summary: "Shows this node's id in the cluster",
    run: (call) => call.reply.bulkText(nodeIdOf(call.server, clusterOf(call).view.self)),
  }),
  sub("myshardid", 2, read, {
    ...varies,
    since: "7.2.0",
    summary: "Shows the id that all nodes of this group share",
    run(call) {
      const nodeId = `group ${clusterOf(call).view.groups?.own ?? 0}`;
      call.reply.bulkText(nodeIdOf(call.server, { nodeId }));
    },
  }),
  sub("nodes", 2, read, { ...ofAll, summary: "Describes each node in one line", run: nodes }),
  sub("replicas", 3, admin, { ...followers, since: "5.0.0" }),
  sub("replicate", 3, change, ofNode),
  sub("reset", -2, ["admin", "noscript", "stale"], { arguments: "reset-type?{hard=|soft=}" }),
  sub("saveconfig", 2, change),
  sub("set-config-epoch", 3, change, { arguments: "config-epoch:integer" }),
  sub("setslot", -4, change, {
    arguments:
      "slot:integer subcommand{importing~node-id:string=|migrating~node-id:string=|" +
      "node~node-id:string=|stable=}",
  }),
  sub("shards", 2, read, { ...ofAll, ...late, summary: "Describes each group", run: shards }),
  sub("slaves", 3, admin, {
    ...followers,
    deprecated: { since: "5.0.0", use: "CLUSTER REPLICAS" },
  }),
  sub("slots", 2, read, {
    ...ofAll,
    summary: "Lists the slot ranges and their nodes",
    deprecated: { since: "7.0.0", use: "CLUSTER SHARDS" },
    run: slots,
  }),
];

const whole = container({
  name: "cluster",
  arity: -2,
  group: "cluster",
  since: "3.0.0",
  helpSince: "5.0.0",
  summary: "Shows the nodes and slots of the cluster",
  subcommands,
});

/** Even HELP is refused in standalone mode. */
export const cluster: ServerCommand = {
  ...whole,
  subcommands:
    whole.subcommands?.map((sub) => {
      if (sub.name === "failover") return sub;
      const run = (call: Call) => {
        requireClusterEnabled(call);
        return sub.run?.(call);
      };
      return { ...sub, run };
    }) ?? [],
};

export const asking = command({
  name: "asking",
  arity: 1,
  flags: ["fast"],
  group: "cluster",
  since: "3.0.0",
  summary: "Lets the next command use a slot that is migrating to this group",
  run: (call) => {
    requireClusterEnabled(call);
    call.reply.ok();
  },
});
