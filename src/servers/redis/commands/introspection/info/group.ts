/**
 * Combines the nodes' figures about clients and commands, for a group that acts as one server.
 * Hazard: clients send INFO when they connect, so it must not wait long for a node that has failed.
 * That node's previous figures are used instead, because a counter that falls looks like a restart.
 * @module
 */
import type { ServerContext } from "../../../context.ts";
import { defineGroupCall } from "../../../group-calls.ts";
import type { Field } from "./memory.ts";
import { type Figures, figuresOf, sections } from "./sections.ts";

type Value = Field[1];

export const groupSections = ["Clients", "Stats", "Commandstats", "Errorstats", "Latencystats"];
const waitMsMax = 250;

const summed = [
  /_(clients|disconnections|processed)$/,
  /^(instantaneous|total_net|total_blocking|acl_access|sync|cmdstat|errorstat)_/,
  /^total_(connections_received|error_replies|watched_keys)$/,
  /^(rejected_connections|clients_in_timeout_table|slowlog_commands_(count|time_ms_sum))$/,
];
const largest = /^client_recent_max_|^slowlog_commands_time_ms_max$/;
/** Every node applies the writes, so a sum would count the lookups in them several times. */
const ofLeader = /^(keyspace|expired?|evicted|tracking_total|latency_percentiles)_/;

export const infoCall = defineGroupCall("info", (server, names: readonly string[]): Figures => {
  const asked = sections.filter(({ name }) => names.includes(name));
  return figuresOf(server, asked);
});

/** Adds the numbers at the same positions, in values such as `7`, `0.25` and `calls=1,usec=9`. */
function sum(one: Value, other: Value): string {
  const numbers = /[\d.]+/g;
  const added = [...(String(other).match(numbers) ?? [])];
  return String(one)
    .replace(numbers, (text) =>
      (Number(text) + Number(added.shift() ?? 0)).toFixed(text.includes(".") ? 2 : 0),
    )
    .replace(
      /^(calls=(\d+),usec=(\d+),usec_per_call=)[\d.]+/,
      (_, head, calls, usec) => head + (usec / Math.max(1, calls)).toFixed(2),
    );
}

function combined(own: readonly Field[], other: readonly Field[], isLeader: boolean): Field[] {
  const values = new Map(own);
  for (const [name, value] of other) {
    const known = values.get(name);
    if (known === undefined) values.set(name, value);
    else if (summed.some((pattern) => pattern.test(name))) values.set(name, sum(known, value));
    else if (largest.test(name) && Number(value) > Number(known)) values.set(name, value);
    else if (isLeader && ofLeader.test(name)) values.set(name, value);
  }
  return [...values];
}

/** For each server, the latest figures of the other nodes, by their ids. */
const latest = new WeakMap<ServerContext, Map<string, Figures>>();

/** Adds the other nodes' figures to those of this node. */
export async function figuresOfGroup(server: ServerContext, own: Figures): Promise<Figures> {
  const { otherNodes, view } = server.cluster!;
  const names = groupSections.filter((name) => name in own);
  const { results, failures } = await otherNodes.report(infoCall, names, waitMsMax);
  const byNode = new Map<string, Figures>();
  for (const nodeId of [...results.keys(), ...failures.keys()])
    byNode.set(nodeId, { ...latest.get(server)?.get(nodeId), ...results.get(nodeId) });
  latest.set(server, byNode);
  const all = { ...own };
  for (const [nodeId, figures] of byNode)
    for (const name of names)
      all[name] = combined(all[name], figures[name] ?? [], nodeId === view.leader?.nodeId);
  return all;
}
