/**
 * SENTINEL …. Each node is a sentinel of its own group, so a client that is configured for Sentinel
 * finds the leader. Any master name refers to this group. A single node reports itself as the
 * master. The command is available on both the data port and the sentinel port.
 * @module
 */

import { splitAddress } from "../../../../base/address.ts";
import type { StrongroomError } from "../../../../base/errors.ts";
import type { Reply } from "../../../../resp/reply.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { priorityOf } from "../../../../storage/log/cluster-log.ts";
import { addressOf, usesTls } from "../../cluster-api.ts";
import { afterBarrier, unconfirmedText } from "../../connection/login.ts";
import type { Call, ServerCommand } from "../../context.ts";
import { handOver } from "../cluster/cluster/failover.ts";
import { type ClusterNode, shardsOf } from "../cluster/cluster/nodes-of.ts";
import { command, container } from "../define.ts";

type Node = Pick<
  ClusterNode,
  "id" | "host" | "port" | "isSelf" | "isMaster" | "alive" | "offset" | "sentinelPort"
> & { readonly priority?: number | undefined };
type Fields = Readonly<Record<string, string | number>>;

/** A new leader usually takes over within 3 s. */
const electionMsMax = 10_000;

interface Group {
  readonly nodes: readonly Node[];
  /** Undefined while this node cannot reach a leader. */
  readonly master: Node | undefined;
}

/** The address at which the client can reach a single node's data port. */
function ownAddress({ server, client }: Call): Pick<Node, "host" | "port"> {
  const { unix, localAddress } = client.transport;
  const { dataServer, masterNames } = server;
  const tls = usesTls(server.settings, localAddress);
  if (masterNames.announced !== null) return splitAddress(addressOf(masterNames.announced, tls));
  if (unix) return { host: "127.0.0.1", port: Number(server.settings.get("port")) };
  if (dataServer === null) return splitAddress(localAddress);
  const plainPort = Number(dataServer.settings.get("port"));
  const tlsPort = Number(dataServer.settings.get("tls-port"));
  return { ...splitAddress(localAddress), port: tls ? tlsPort || plainPort : plainPort || tlsPort };
}

/** @throws CommandError if the slots are divided among groups. */
function groupOf(call: Call): Group {
  const { server } = call;
  if (server.cluster === null) {
    const role = { isSelf: true, isMaster: true, alive: true, offset: 0, sentinelPort: undefined };
    const master = { id: (server.dataServer ?? server).runId, ...ownAddress(call), ...role };
    return { nodes: [master], master };
  }
  const shards = shardsOf(call);
  if (shards.filter(({ ranges }) => ranges.length > 0).length > 1)
    throw new CommandError("ERR this cluster has several groups: use a client for Redis Cluster");
  const { nodes } = shards.find(({ ranges }) => ranges.length > 0) ?? shards[0];
  const master = nodes.find((node) => node.isMaster && node.alive);
  return { nodes, master: server.cluster.view.reachesLeader ? master : undefined };
}

/**
 * Returns the name in the first argument, which is also used in later messages about a new leader.
 */
function nameIn({ server, args }: Call): string {
  const name = args.beginning(0, 256);
  server.masterNames.note(name);
  return name;
}

function describe({ id, host, port, alive }: Node, name: string, role: string): Fields {
  const flags = alive ? role : `s_down,${role},disconnected`;
  return { name, ip: host, port, runid: id, flags };
}

function masterFields({ nodes, master }: Group, name: string): Fields {
  const others = nodes.filter(({ alive }) => alive).length - 1;
  const down = { flags: "s_down,o_down,master,disconnected" };
  return {
    ...describe(master ?? nodes[0], name, "master"),
    ...(master === undefined ? down : {}),
    "role-reported": "master",
    "config-epoch": 0,
    "num-slaves": others,
    "num-other-sentinels": others,
    quorum: 1,
    "parallel-syncs": 1,
  };
}

function write(reply: Reply, fields: Fields): void {
  reply.map(Object.keys(fields).length);
  for (const [name, value] of Object.entries(fields)) {
    reply.bulkText(name);
    reply.bulkText(String(value));
  }
}

function writeAll(reply: Reply, all: readonly Fields[]): void {
  reply.array(all.length);
  for (const fields of all) write(reply, fields);
}

/**
 * The leader or, during an election, the previous leader, as a sentinel would report it. ioredis
 * closes permanently if `+switch-master` arrives while its search is failing. After a while no
 * leader is reported, so that the clients of a partitioned node ask the other nodes.
 */
function namedMaster(call: Call): Pick<Node, "host" | "port"> | undefined {
  const { masterNames: names, settings, nowMs } = call.server;
  const { master } = groupOf(call);
  names.missedMs = master === undefined ? (names.missedMs ?? nowMs) : null;
  if (names.missedMs === null || names.leader === null) return master;
  if (nowMs - names.missedMs > electionMsMax) return undefined;
  const tls = usesTls(settings, call.client.transport.localAddress);
  return splitAddress(addressOf(names.leader, tls));
}

function masterAddress(call: Call): void {
  const { reply } = call;
  const master = namedMaster(call);
  nameIn(call);
  if (master === undefined) reply.nilArray();
  else {
    reply.array(2);
    reply.bulkText(master.host);
    reply.bulkText(String(master.port));
  }
}

function masters(call: Call): void {
  const group = groupOf(call);
  writeAll(
    call.reply,
    call.server.masterNames.all.map((name) => masterFields(group, name)),
  );
}

function replicas(call: Call): void {
  const { nodes, master } = groupOf(call);
  const fieldsOf = (node: Node): Fields => ({
    ...describe(node, `${node.host}:${node.port}`, "slave"),
    "role-reported": "slave",
    "master-link-status": node.alive && master !== undefined ? "ok" : "err",
    "master-host": master?.host ?? "?",
    "master-port": master?.port ?? 0,
    "slave-priority": priorityOf(node),
    "slave-repl-offset": node.offset,
  });
  writeAll(call.reply, nodes.filter(({ isMaster }) => !isMaster).map(fieldsOf));
}

function sentinels(call: Call): void {
  const others = groupOf(call).nodes.filter(({ isSelf }) => !isSelf);
  const isOnSentinelPort = call.server.dataServer !== null;
  const fieldsOf = (node: Node): Fields[] => {
    const port = isOnSentinelPort ? node.sentinelPort : node.port;
    // The Perl client connects to the name, which was the address in early versions of Sentinel.
    return port === undefined
      ? []
      : [describe({ ...node, port }, `${node.host}:${port}`, "sentinel")];
  };
  writeAll(call.reply, others.flatMap(fieldsOf));
}

/** The values of the `masterN` fields of INFO. @throws CommandError if there are several groups. */
export function masterSummaries(call: Call): string[] {
  const group = groupOf(call);
  const status = group.master === undefined ? "odown" : "ok";
  return call.server.masterNames.configured.map((name) => {
    const { ip, port, "num-slaves": others } = masterFields(group, name);
    const counts = `slaves=${others},sentinels=${Number(others) + 1}`;
    return `name=${name},status=${status},address=${ip}:${port},${counts}`;
  });
}

/** True if a client of the sentinel port could run any command on the data port. */
function hasFullAccess({ server, client }: Call, { users, settings }: Call["server"]): boolean {
  // A data port that accepts only TLS may rely on client certificates instead of a password.
  const mayConnect =
    settings.get("port") !== "0" || usesTls(server.settings, client.transport.localAddress);
  return mayConnect && users.isOpen && users.default.unrestricted;
}

/** Clients that need no password must not be able to disrupt a database that requires one. */
function failOver(call: Call): Promise<void> {
  const { users, dataServer } = call.server;
  if (dataServer === null || !users.isOpen) return handOver(call);
  const requireAccess = (failure: StrongroomError | null): void => {
    if (!hasFullAccess(call, dataServer))
      throw new CommandError(
        "NOPERM the sentinel port has no password, so it cannot start a failover. Send the " +
          "command to the data port, or set --sentinel-password",
      );
    if (failure !== null) throw new CommandError(unconfirmedText(failure));
  };
  const checking = afterBarrier(dataServer, "failover", requireAccess);
  return checking?.then(() => handOver(call)) ?? handOver(call);
}

function checkQuorum(call: Call): void {
  const { nodes, master } = groupOf(call);
  if (master === undefined) throw new CommandError("NOQUORUM this node cannot reach a leader");
  const count = nodes.filter(({ alive }) => alive).length;
  call.reply.simple(`OK ${count} usable Sentinels. Failovers are decided by etcd`);
}

function sub(name: string, arity: number, summary: string, run: ServerCommand["run"]) {
  const named = arity === 3 ? { arguments: "master-name" } : {};
  const flags = ["noscript", "loading", "stale", ...(name === "failover" ? ["admin"] : [])];
  return command({ name, arity, flags, summary, ...named, ...(run && { run }) });
}

export const sentinel = container({
  name: "sentinel",
  arity: -2,
  summary: "Serves clients that discover the leader through Sentinel",
  subcommands: [
    sub("ckquorum", 3, "Checks that this node can reach a leader", checkQuorum),
    {
      ...sub("failover", 3, "Hands leadership to another node", failOver),
      answersLater: () => true,
    },
    sub("get-master-addr-by-name", 3, "Shows the address of the leader", masterAddress),
    sub("master", 3, "Describes the leader", (call) =>
      write(call.reply, masterFields(groupOf(call), nameIn(call))),
    ),
    sub("masters", 2, "Describes the leader under each of its names", masters),
    sub("myid", 2, "Shows the id of this node", (call) =>
      call.reply.bulkText(
        groupOf(call).nodes.find(({ isSelf }) => isSelf)?.id ?? call.server.runId,
      ),
    ),
    sub("replicas", 3, "Lists the followers", replicas),
    sub("sentinels", 3, "Lists the other nodes", sentinels),
    sub("slaves", 3, "Lists the followers, under the older name", replicas),
  ],
});
