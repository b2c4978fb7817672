/**
 * CLUSTER … and ASKING. A node without a cluster refuses both, like a standalone Redis server. A
 * cluster assigns its slots and finds its nodes by itself, so the commands for that are refused.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call, ServerCommand } from "../../context.ts";
import { command, container } from "../define.ts";
import { clusterFailover } from "./cluster/failover.ts";
import { clusterInfo } from "./cluster/info.ts";
import { countkeysinslot, getkeysinslot, keyslot } from "./cluster/keysinslot.ts";
import { nodes, replicas } from "./cluster/nodes.ts";
import { clusterOf, nodeIdOf } from "./cluster/nodes-of.ts";
import { shards } from "./cluster/shards.ts";
import { slots } from "./cluster/slots.ts";

type Run = NonNullable<ServerCommand["run"]>;

const running: Readonly<Record<string, Run>> = {
  countkeysinslot,
  failover: clusterFailover,
  getkeysinslot,
  info: clusterInfo,
  keyslot,
  myid: (call) => call.reply.bulkText(nodeIdOf(call.server, clusterOf(call).view.self)),
  nodes,
  replicas,
  shards,
  slaves: replicas,
  slots,
};

function refuse(call: Call): void {
  clusterOf(call);
  throw new CommandError("ERR the cluster manages its nodes and slots by itself");
}

const read = ["stale"];
const admin = ["admin", "stale"];
const change = ["admin", "stale", "no_async_loading"];

const subcommands: [name: string, arity: number, flags: string[], since?: string][] = [
  ["addslots", -3, change],
  ["addslotsrange", -4, change, "7.0.0"],
  ["bumpepoch", 2, change],
  ["count-failure-reports", 3, admin],
  ["countkeysinslot", 3, read],
  ["delslots", -3, change],
  ["delslotsrange", -4, change, "7.0.0"],
  ["failover", -2, change],
  ["flushslots", 2, change],
  ["forget", 3, change],
  ["getkeysinslot", 4, read],
  ["info", 2, read],
  ["keyslot", 3, read],
  ["links", 2, read, "7.0.0"],
  ["meet", -4, change],
  ["myid", 2, read],
  ["nodes", 2, read],
  ["replicas", 3, admin, "5.0.0"],
  ["replicate", 3, change],
  ["reset", -2, ["admin", "noscript", "stale"]],
  ["saveconfig", 2, change],
  ["set-config-epoch", 3, change],
  ["setslot", -4, change],
  ["shards", 2, read, "7.0.0"],
  ["slaves", 3, admin],
  ["slots", 2, read],
];
/** Subcommands whose reply depends on the node and on time. */
const nondeterministic = new Set([
  "bumpepoch",
  "count-failure-reports",
  "getkeysinslot",
  "info",
  "links",
  "nodes",
  "replicas",
  "shards",
  "slaves",
  "slots",
]);

const summaries: Readonly<Record<string, string>> = {
  countkeysinslot: "Return the number of local keys in the specified hash slot",
  failover: "Forces a replica to perform a manual failover of its master.",
  getkeysinslot: "Return local key names in the specified hash slot",
  info: "Provides info about Redis Cluster node state",
  keyslot: "Returns the hash slot of the specified key",
  myid: "Return the node id",
  nodes: "Get Cluster config for the node",
  replicas: "List replica nodes of the specified master node",
  shards: "Get array of cluster slots to node mappings",
  slaves: "List replica nodes of the specified master node",
  slots: "Get array of Cluster slot to node mappings",
};

const whole = container({
  name: "cluster",
  arity: -2,
  group: "cluster",
  since: "3.0.0",
  helpSince: "5.0.0",
  summary: "A container for cluster commands",
  complexity: "Depends on subcommand.",
  subcommands: subcommands.map(
    ([name, arity, flags, since = "3.0.0"]): ServerCommand =>
      command({
        group: "cluster",
        summary: summaries[name] ?? "Refused: the cluster manages its nodes and slots by itself",
        run: running[name] ?? refuse,
        name,
        arity,
        flags,
        since,
        ...(nondeterministic.has(name) ? { tips: ["nondeterministic_output"] } : {}),
      }),
  ),
});

/** HELP is refused without a cluster, too. */
export const cluster: ServerCommand = {
  ...whole,
  subcommands:
    whole.subcommands?.map((sub) => {
      if (sub.name !== "help") return sub;
      const run = (call: Call): void => {
        clusterOf(call);
        void sub.run?.(call);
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
  summary: "Sent by cluster clients after an -ASK redirect",
  run: (call) => {
    clusterOf(call);
    call.reply.ok();
  },
});
