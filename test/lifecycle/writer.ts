/**
 * The application of a walk. It logs in as an ACL user, appends unique values to lists through all
 * nodes, and records the replies. It also has tenants, whose keys are written only once, so that
 * some data stays under old encryption keys.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { type Client, type Reply, ServerError } from "../support/resp.ts";
import { Appends } from "./appends.ts";
import { Ballast, noBallast } from "./ballast.ts";
import type { Cluster, Node } from "./cluster.ts";
import { marker } from "./site.ts";

const pauseMs = 400;
/** Enough keys for each group with a share of the slots to own some. */
const keysOf = (prefix: string): string[] => Array.from({ length: 8 }, (_, n) => `${prefix}${n}`);
const isMoved = (reply: Reply) => reply instanceof ServerError && /^MOVED /.test(reply.message);

export class Writer {
  acknowledged = 0;
  /** The prefixes of the tenants that exist, and of those that were erased. */
  readonly tenants: string[] = [];
  readonly erased: string[] = [];
  readonly ballast: Ballast;
  private readonly cluster: Cluster;
  private readonly lists = new Map(keysOf(`${marker}:list:`).map((key) => [key, new Appends()]));
  private sent = 0;
  private isWriting = false;
  private loops: Promise<void>[] = [];

  constructor(cluster: Cluster, size = noBallast) {
    this.ballast = new Ballast(cluster, size);
    this.cluster = cluster;
  }

  get keyCount(): number {
    return this.lists.size + this.tenants.flatMap(keysOf).length + this.ballast.keyCount;
  }

  start(): void {
    this.isWriting = true;
    this.loops = [this.write(), this.ballast.overwriteWhile(() => this.isWriting)];
  }

  async stop(): Promise<void> {
    this.isWriting = false;
    await Promise.all(this.loops);
  }

  private async write(): Promise<void> {
    const appendToAll = async (client: Client): Promise<void> => {
      for (const key of this.lists.keys())
        if (this.isWriting && !isMoved(await this.append(client, key))) await delay(pauseMs);
    };
    for (let turn = 0; this.isWriting; turn++) {
      const { nodes } = this.cluster;
      // Connections fail during many procedures. The outcome of the last write then stays unknown.
      await this.cluster.session(nodes[turn % nodes.length], appendToAll, "app").catch(() => {});
      await delay(pauseMs);
    }
  }

  private async append(client: Client, key: string): Promise<Reply> {
    const appends = this.lists.get(key) as Appends;
    const value = `${marker}-${++this.sent}`;
    appends.record(value, "unknown");
    const reply = await client.send("RPUSH", key, value);
    appends.record(value, reply instanceof ServerError ? "refused" : "acknowledged");
    if (!(reply instanceof ServerError)) this.acknowledged++;
    return reply;
  }

  /**
   * Sends a command for each key to every running node, which must execute or redirect it.
   * @returns the replies of the nodes that executed it, by key.
   */
  private async atOwners(
    keys: readonly string[],
    send: (client: Client, key: string) => Promise<Reply>,
  ): Promise<Map<string, Reply[]>> {
    const { cluster } = this;
    const ask = (node: Node) => {
      const one = async (client: Client, key: string) => ({
        node,
        key,
        reply: await send(client, key),
      });
      return cluster.session(
        node,
        (client) => Promise.all(keys.map((key) => one(client, key))),
        "app",
      );
    };
    const byKey = await cluster.site.eventually("every key is served", async () => {
      const all = (await Promise.all(cluster.running.map(ask))).flat();
      const served = all.filter(({ reply }) => !isMoved(reply));
      for (const { node, reply } of served)
        if (reply instanceof ServerError) assert.fail(`${node.name} replies ${reply.message}`);
      const found = Map.groupBy(served, ({ key }) => key);
      for (const key of keys) assert(found.has(key), `all nodes redirect ${key}`);
      return [...found];
    });
    for (const [key, served] of byKey)
      assert(new Set(served.map(({ node }) => node.group)).size === 1, `${key} has two owners`);
    return new Map(byKey.map(([key, served]) => [key, served.map(({ reply }) => reply)]));
  }

  async addTenant(): Promise<void> {
    const prefix = `${marker}:tenant:${this.tenants.length + this.erased.length}:`;
    await this.atOwners(keysOf(prefix), (client, key) => client.send("SET", key, key));
    this.tenants.push(prefix);
  }

  /** Writes and reads through every node, and compares the data with the record. */
  async check(): Promise<void> {
    const keys = [...this.lists.keys()];
    await this.atOwners(keys, (client, key) => this.append(client, key));
    const records = [...this.lists].map(
      ([key, appends]) => [key, appends, appends.required] as const,
    );
    const lists = await this.atOwners(keys, (client, key) => client.send("LRANGE", key, 0, -1));
    const wrong = records.flatMap(([key, appends, required]) =>
      (lists.get(key) as string[][]).flatMap((found) => appends.compare(required, found)),
    );
    assert(wrong.length === 0, `${wrong.length} wrong writes: ${wrong.slice(0, 10).join("; ")}`);
    const kept = this.tenants.flatMap(keysOf);
    const all = [...kept, ...this.erased.flatMap(keysOf)];
    for (const [key, values] of await this.atOwners(all, (client, key) => client.send("GET", key)))
      for (const value of values) assert.equal(value, kept.includes(key) ? key : null);
  }
}
