/**
 * Gives a walk its size: loads many small keys, overwrites them at a steady rate, and verifies
 * them. Every second block is never overwritten, so a loss cannot be hidden by a later write.
 * @module
 */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import type { Choices } from "../differential/random.ts";
import { type Client, type Reply, ServerError } from "../support/resp.ts";
import { Blocks, blockKeys, keysOf } from "./blocks.ts";
import type { Cluster, Node } from "./cluster.ts";

export interface Size {
  readonly keys: number;
  readonly valueBytes: number;
  /** The bytes of keys and values that are overwritten per second. */
  readonly writeRate: number;
}

export const noBallast: Size = { keys: 0, valueBytes: 32, writeRate: 0 };

const batchBytesMax = 1_000_000;
const sampleBlocksMax = 500;
const pauseMs = 200;
const reportMs = 30_000;

type Request = (client: Client, block: number) => Promise<Reply>;

export class Ballast {
  writtenBytes = 0;
  private readonly cluster: Cluster;
  private readonly writeRate: number;
  private readonly blocks: Blocks;
  private readonly blockCount: number;
  private readonly blockBytes: number;
  /** By group. A node stays here until a request to it fails. */
  private readonly leaders = new Map<number, Node>();
  private overwrites = 0;

  constructor(cluster: Cluster, { keys, valueBytes, writeRate }: Size) {
    this.cluster = cluster;
    this.writeRate = writeRate;
    this.blockCount = Math.ceil(keys / blockKeys);
    this.blocks = new Blocks(this.blockCount, valueBytes);
    this.blockBytes = keysOf(this.blockCount >> 1).join("").length + blockKeys * valueBytes;
  }

  get keyCount(): number {
    return this.blockCount * blockKeys;
  }

  load(): Promise<void> {
    return this.inBatches("loaded", [...this.blocks.versions.keys()], this.write);
  }

  /** After an outage, it makes up for at most one second of writes. */
  async overwriteWhile(isWriting: () => boolean): Promise<void> {
    const { blockBytes, writeRate } = this;
    const evenBlocks = Math.ceil(this.blockCount / 2);
    let dueBytes = 0;
    while (writeRate > 0 && isWriting()) {
      const beginMs = performance.now();
      const length = Math.floor(dueBytes / blockBytes);
      const blocks = Array.from({ length }, () => 2 * (this.overwrites++ % evenBlocks));
      // Writes fail during many procedures. The record keeps the outcome of each.
      await Promise.allSettled([this.send(blocks, this.write), delay(pauseMs)]);
      const seconds = Math.min(1, (performance.now() - beginMs) / 1000);
      dueBytes += seconds * writeRate - length * blockBytes;
    }
  }

  checkSample(choices: Choices): Promise<void> {
    if (this.blockCount <= sampleBlocksMax) return this.check();
    const sample = Array.from({ length: sampleBlocksMax }, () => choices.below(this.blockCount));
    return this.check(sample);
  }

  async check(blocks = [...this.blocks.versions.keys()]): Promise<void> {
    const wrong: string[] = [];
    await this.inBatches("verified", blocks, async (client, block) => {
      const oldest = this.blocks.versions[block];
      const reply = await client.send("MGET", ...keysOf(block));
      if (reply instanceof ServerError) return reply;
      const fault = this.blocks.compare(block, oldest, reply as Reply[]);
      if (fault !== null) wrong.push(fault);
      return null;
    });
    assert(wrong.length === 0, `${wrong.length} wrong blocks: ${wrong.slice(0, 10).join("; ")}`);
  }

  private readonly write: Request = async (client, block) => {
    const version = this.blocks.begin();
    const values = this.blocks.valuesOf(block, version);
    const reply = await client.send("MSET", ...keysOf(block).flatMap((key, n) => [key, values[n]]));
    this.blocks.end(block, version, reply === "OK");
    if (reply === "OK") this.writtenBytes += this.blockBytes;
    return reply;
  };

  private async inBatches(done: string, blocks: readonly number[], request: Request) {
    const length = Math.ceil(batchBytesMax / this.blockBytes);
    let reportedMs = performance.now();
    for (let at = 0; at < blocks.length; at += length) {
      await this.cluster.site.eventually(`the ballast is ${done}`, () =>
        this.send(blocks.slice(at, at + length), request),
      );
      if (performance.now() - reportedMs < reportMs) continue;
      reportedMs = performance.now();
      console.log(`    ${done} ${at * blockKeys} of ${blocks.length * blockKeys} keys`);
    }
  }

  /** Offers each block to one group after another. @throws unless all requests succeed. */
  private async send(blocks: readonly number[], request: Request): Promise<void> {
    let left = blocks;
    let refusal: Reply | undefined;
    const sendAll = (client: Client) => Promise.all(left.map((block) => request(client, block)));
    for (const group of this.cluster.groups) {
      if (left.length === 0) return;
      const node = this.leaders.get(group) ?? (await this.cluster.findLeader(group));
      this.leaders.delete(group);
      const replies = await this.cluster.session(node, sendAll, "app");
      left = left.filter((_, n) => replies[n] instanceof ServerError);
      refusal ??= replies.find((one) => one instanceof ServerError && !/^MOVED /.test(one.message));
      if (refusal === undefined) this.leaders.set(group, node);
    }
    // A former leader also replies with MOVED.
    if (left.length > 0) this.leaders.clear();
    assert(left.length === 0, String(refusal ?? `no group serves block ${left[0]}`));
  }
}
