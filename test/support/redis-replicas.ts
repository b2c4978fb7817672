/**
 * Lets real Redis and Valkey servers follow a node, and compares their data with the node's.
 * @module
 */
import { expect } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { type Peer, type Running, startPeer } from "./peers.ts";
import { type Argument, Client, type Reply } from "./resp.ts";

export interface Follower extends Running {
  readonly peer: Peer;
  readonly client: Client;
}

/** Starts a replica that crashes if a command of the stream fails. */
export async function startFollower(peer: Peer, port: number, ...flags: string[]) {
  const strict = ["--propagation-error-behavior", "panic", "--databases", "17"];
  const running = await startPeer(peer, [...strict, ...flags]);
  const client = await Client.open({ port: running.port });
  await client.call("REPLICAOF", "127.0.0.1", port);
  return { ...running, peer, client } satisfies Follower;
}

export async function infoOf(client: Client, section: string): Promise<Record<string, string>> {
  const text = (await client.call("INFO", section)) as string;
  return Object.fromEntries(text.split("\r\n").map((line) => line.split(/:(.*)/, 2)));
}

/** Resolves once this many replicas have acknowledged every write of the node. */
export async function untilCaughtUp(node: Client, count: number): Promise<void> {
  let text = "";
  const isCaughtUp = async (): Promise<boolean> => {
    text = (await node.call("INFO", "replication")) as string;
    return text.match(/state=online,offset=\d+,behind=0\r/g)?.length === count;
  };
  await until(isCaughtUp, () => text);
}

function pairsOf(reply: Reply): [string, Reply][] {
  const items = reply as Reply[];
  return items.flatMap((item, n): [string, Reply][] =>
    n % 2 === 0 ? [[item as string, items[n + 1]]] : [],
  );
}

const fieldsOf = (reply: Reply) => Object.fromEntries(pairsOf(reply));
const byName = ([one]: [string, unknown], [other]: [string, unknown]) => (one < other ? -1 : 1);

/** Leaves out the times of consumers, the layout of the nodes, and entries that XNACK released. */
function streamState(reply: Reply): unknown {
  const stream = fieldsOf(reply);
  const groups = (stream.groups as Reply[]).map(fieldsOf).map((group) => ({
    name: group.name,
    position: group["last-delivered-id"],
    pending: (group.pending as Reply[][]).map((entry) => (entry[1] === "" ? entry[0] : entry)),
    consumers: (group.consumers as Reply[]).flatMap((each) => fieldsOf(each).name || []),
  }));
  return [stream.entries, stream["last-generated-id"], stream["entries-added"], groups];
}

async function hashState(client: Client, key: string): Promise<unknown> {
  const fields = pairsOf(await client.call("HGETALL", key)).sort(byName);
  const names = fields.map(([name]) => name);
  const times = await client.send("HPEXPIRETIME", key, "FIELDS", names.length, ...names);
  return [fields, Array.isArray(times) ? times : names.map(() => -1)];
}

async function stateOf(client: Client, key: string): Promise<unknown> {
  const read = (name: string, ...args: Argument[]) => client.call(name, key, ...args);
  const type = await read("TYPE");
  if (type === "string") return read("GET");
  if (type === "list") return read("LRANGE", 0, -1);
  if (type === "set") return ((await read("SMEMBERS")) as string[]).sort();
  if (type === "hash") return hashState(client, key);
  if (type === "stream")
    return streamState(await client.call("XINFO", "STREAM", key, "FULL", "COUNT", 0));
  const scored = pairsOf(await read("ZRANGE", 0, -1, "WITHSCORES"));
  return scored.map(([member, score]) => [member, Number(`${score}`.replace("inf", "1e999")) + 0]);
}

/** All keys with their values and expiries, and the function libraries. */
async function contentsOf(client: Client): Promise<Record<string, unknown>> {
  const contents: Record<string, unknown> = {};
  for (const name of Object.keys(await infoOf(client, "keyspace"))) {
    if (!name.startsWith("db")) continue;
    await client.call("SELECT", name.slice(2));
    const add = async (key: string): Promise<void> => {
      const expireAt = await client.call("PEXPIRETIME", key);
      contents[`${name} ${key}`] = [expireAt, await stateOf(client, key)];
    };
    await Promise.all(((await client.call("KEYS", "*")) as string[]).map(add));
  }
  await client.call("SELECT", 0);
  const libraries = (await client.call("FUNCTION", "LIST", "WITHCODE")) as Reply[];
  contents.libraries = libraries.map((library) => fieldsOf(library).library_code).sort();
  return contents;
}

/** Waits for the replicas and compares all data. Nothing may write or expire in the meantime. */
export async function expectSameData(node: Client, followers: readonly Follower[], label = "") {
  await untilCaughtUp(node, followers.length);
  const expected = await contentsOf(node);
  for (const { peer, client } of followers) {
    const found = await contentsOf(client);
    for (const key of new Set([...Object.keys(expected), ...Object.keys(found)]))
      if (JSON.stringify(found[key]) !== JSON.stringify(expected[key]))
        expect(found[key], `${label} ${peer}: ${key}`).toEqual(expected[key]);
  }
}
