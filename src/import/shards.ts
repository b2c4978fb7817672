/**
 * Finds the masters of a Redis Cluster, or the leaders of a target with several groups.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { formatSlots, slotCount } from "../base/slots.ts";
import { crc64 } from "../state/commands/rdb/crc64.ts";
import { slotOf } from "../state/commands/slot.ts";
import { type Endpoint, RedisClient, type Side } from "./client.ts";

export interface Shard {
  readonly endpoint: Endpoint;
  /** Contains 1 for each hash slot that the shard owns. Null if it has all keys. */
  readonly slots: Uint8Array | null;
  /** Nodes that can be queried for the current owner of its slots. */
  readonly others: readonly Endpoint[];
}

export const wholeShard = (endpoint: Endpoint): Shard => ({ endpoint, slots: null, others: [] });

export const owns = ({ slots }: Pick<Shard, "slots">, key: Uint8Array): boolean =>
  slots === null || slots[slotOf(key)] === 1;

/** Runs `work` with a dedicated connection. */
export async function withClient<Result>(
  opening: Promise<RedisClient>,
  work: (client: RedisClient) => Promise<Result>,
): Promise<Result> {
  const client = await opening;
  try {
    return await work(client);
  } finally {
    client.close();
  }
}

/**
 * A field of the reply to HELLO, such as "mode" or "role". No ACL rule can hide that command, so it
 * replaces INFO where a service does. Empty if the server does not answer.
 */
export async function helloField(client: RedisClient, name: string): Promise<string> {
  const [reply] = await client.exchange([["HELLO", "2"]]);
  const words = Array.isArray(reply) ? reply.map(String) : [];
  return words.includes(name) ? words[words.indexOf(name) + 1] : "";
}

type SlotsRow = [first: number, last: number, ...nodes: [host: Buffer | null, port: number][]];

/** The shards are sorted by their first slot. @param seed - The address of `client`. */
export async function clusterShards(client: RedisClient, seed: Endpoint): Promise<Shard[]> {
  const rows = (await client.call("CLUSTER", "SLOTS")) as SlotsRow[];
  const found = new Map<string, Shard & { slots: Uint8Array }>();
  const all = new Map<string, Endpoint>();
  for (const [first, last, ...nodes] of rows.sort(([one], [other]) => one - other)) {
    const [name] = nodes.map(([given, port]) => {
      // A node that does not know its own address omits it.
      const host = given === null || given.length < 2 ? seed.host : String(given);
      all.set(`${host}:${port}`, { ...seed, host, port });
      return `${host}:${port}`;
    });
    const shard = found.get(name) ?? {
      ...wholeShard(all.get(name) as Endpoint),
      slots: new Uint8Array(slotCount),
    };
    shard.slots.fill(1, first, last + 1);
    found.set(name, shard);
  }
  return [...found.values()].map((shard) => ({ ...shard, others: [...all.values()] }));
}

/** The current master of a shard, which may have changed in a failover. */
export async function locate(shard: Shard, side: Side): Promise<Endpoint> {
  const slot = shard.slots?.indexOf(1) ?? 0;
  for (const node of shard.others) {
    const shards = await withClient(RedisClient.open(node, side), (client) =>
      clusterShards(client, node),
    ).catch(() => []);
    const owner = shards.find(({ slots }) => slots?.[slot] === 1);
    if (owner !== undefined) return owner.endpoint;
  }
  return shard.endpoint;
}

/** A string that changes when slots are migrated. Empty for a single server. */
export function layoutOf(shards: readonly Shard[]): string {
  const text = shards.map(({ slots }) => (slots === null ? "" : formatSlots(slots))).join(" ");
  return text === "" ? "" : ` ${crc64(Buffer.from(text)).toString(16)}`;
}

export const slotsMoved = (detail: string) => new StrongroomError("IMPORT_SLOTS_MOVED", detail);

/**
 * The server at this address, or all masters of its cluster.
 * @throws IMPORT_SOURCE_FAILED; IMPORT_SLOTS_MOVED while a slot is being migrated between two of
 *   them.
 */
export async function mastersOf(source: Endpoint): Promise<Shard[]> {
  const masters = await withClient(RedisClient.open(source, "source"), async (client) => {
    // A hosted service may refuse this section.
    const [info] = await client.exchange([["INFO", "cluster"]]);
    const enabled = /^cluster_enabled:(\d)/m.exec(String(info))?.[1];
    const isCluster = enabled ? enabled === "1" : (await helloField(client, "mode")) === "cluster";
    return isCluster ? clusterShards(client, source) : [];
  });
  if (masters.length === 0) return [wholeShard(source)];
  for (const { endpoint } of masters) {
    const nodes = await withClient(RedisClient.open(endpoint, "source"), (client) =>
      client.call("CLUSTER", "NODES"),
    );
    if (/\[\d+-[<>]-/.test(String(nodes))) throw slotsMoved("a slot is being migrated");
  }
  return masters;
}
