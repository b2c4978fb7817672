/**
 * The clients of the search indexes. They write random hashes and JSON documents, change an index,
 * and query any node, while the slots of their keys migrate between the groups. Some documents are
 * never deleted, so every successful query must return each of them exactly once. At the end, each
 * node must answer random queries as a plain evaluation of all documents does.
 * @module
 */
import { StrongroomError } from "../../src/base/errors.ts";
import { slotCount } from "../../src/base/slots.ts";
import type { StrongroomNode } from "../../src/node/open.ts";
import type { TestNode } from "../../src/node/testing/harness.ts";
import { call } from "../../src/replica/api/call.ts";
import { type Plain, SearchClient, type Word } from "../../src/replica/search/testing/client.ts";
import {
  queryVector,
  RandomData,
  readDocuments,
  schemas,
} from "../../src/replica/search/testing/model.ts";
import { Args } from "../../src/state/commands/args.ts";
import type { CommandSpec } from "../../src/state/commands/command.ts";
import { slotOf } from "../../src/state/commands/slot.ts";
import { commandNamed } from "../../src/state/commands/table.ts";
import { leftoverRow, SlotState } from "../../src/state/keyspace/slots/state.ts";
import { secret } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { need } from "./heal.ts";
import type { Machine } from "./machine.ts";
import { command } from "./operator.ts";
import { Finding, NoAnswer } from "./world.ts";

/** Hash tags that no other client uses. Two of their slots begin in each of two groups. */
const tags = ["{c}", "{d}", "{e}", "{f}"];
const permanentKeys = tags.flatMap((tag) => [0, 1].map((n) => `${secret}:${tag}${n}`)).sort();
const definitions = [
  ...schemas,
  `FT.CREATE ${secret} PREFIX 1 ${secret}: SCHEMA ${secret} TEXT n NUMERIC`,
];
const changes = [
  `FT.CREATE other PREFIX 1 ${secret}: SCHEMA n NUMERIC`,
  `FT.ALTER other SCHEMA ADD ${secret} TAG`,
  "FT.ALIASUPDATE alias other",
  "FT.DROPINDEX other",
];
/** Longer than a query waits for its index, and then for the other groups. */
const replyTimeoutMs = 12_000;

const slotOfKey = (key: Word): number => slotOf(Buffer.from(String(key)));
const clientOf = (node: StrongroomNode) => new SearchClient({ node } as unknown as TestNode);
const owns = (node: StrongroomNode | null, key: Word): boolean =>
  node !== null && node.engine.slots.table?.[slotOfKey(key)] !== 0;

/** Reads the key of each row through a cursor. @returns the sorted keys, or the error. */
async function keysByCursor(client: SearchClient): Promise<Plain> {
  const keys: Plain[] = [];
  let reply = await client.send(`FT.AGGREGATE ${secret} * LOAD 1 __key WITHCURSOR COUNT 3`);
  for (; Array.isArray(reply); reply = await client.send("FT.CURSOR READ", secret, `${reply[1]}`)) {
    keys.push(...(reply[0] as Plain[][]).slice(1).map(([, key]) => key));
    if (reply[1] === 0) return keys.sort();
  }
  return reply;
}

export class SearchClients {
  private readonly cluster: Cluster;
  private readonly data: RandomData;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.data = new RandomData(Math.floor(cluster.world.between(1, 2 ** 31)));
  }

  /** True while no event has allowed the loss of a write. */
  private get isIntact(): boolean {
    const { groups, lossMs } = this.cluster;
    return lossMs < 0 && !groups.some(({ mayFork }) => mayFork);
  }

  /** @returns undefined if the node does not answer. */
  private async at<T>(machine: Machine, work: (node: StrongroomNode) => Promise<T>) {
    const { process, node, serves } = machine;
    if (process === null || node === null || !serves) return undefined;
    try {
      return await this.cluster.world.ask(process, () => work(node), replyTimeoutMs);
    } catch (error) {
      if (error instanceof NoAnswer || error instanceof StrongroomError) return undefined;
      throw error;
    }
  }

  /** Sends a write to the leader that owns its key. @returns true if it has succeeded. */
  private async write([name, ...words]: readonly Word[]): Promise<boolean> {
    const leaders = this.cluster.groups.flatMap((group) => group.leaders);
    const owner = leaders.find(({ node }) => owns(node, words[0]));
    if (owner === undefined) return false;
    const spec = commandNamed(String(name)) as CommandSpec;
    const args = Args.of(...words.map((word) => (Buffer.isBuffer(word) ? word : String(word))));
    const reply = await this.at(owner, (node) => {
      const check = (): void => {
        if (!owns(node, words[0])) throw new NoAnswer();
      };
      return call(node.engine, spec, 0, args, { check, late: () => new NoAnswer() });
    });
    return reply !== undefined && !(reply instanceof Error);
  }

  private async change(line: string): Promise<Plain | undefined> {
    const { world, groups } = this.cluster;
    const [leader] = world.pick(groups).leaders;
    return leader && this.at(leader, (node) => clientOf(node).send(line));
  }

  private async define(): Promise<void> {
    for (const line of definitions)
      await need(this.cluster.groups[0], "an index", async () =>
        /^OK|already exists/.test(String(await this.change(line))),
      );
  }

  /** @throws Finding. */
  async create(): Promise<void> {
    await this.define();
    for (const key of permanentKeys)
      await need(this.cluster.groups[0], "a document", () => this.write(["HSET", key, "n", 0]));
    // With one group a follower answers from its own index, as after READONLY, so it may lag.
    for (const group of this.cluster.groups) {
      const index = Math.max(...group.machines.map(({ applied }) => applied.index));
      const hasAll = ({ applied }: Machine): boolean => applied.index >= index;
      await need(group, "the documents at all nodes", () => group.machines.every(hasAll));
    }
  }

  private async edit(): Promise<void> {
    const { data } = this;
    const key = `${data.pick(["h", "j"])}:${data.pick(tags)}${data.below(5)}`;
    const permanent = ["HSET", data.pick(permanentKeys), secret, `${secret} ${data.below(9)}`];
    await this.write(data.pick([data.write(key), data.write(key), ["DEL", key], permanent]));
  }

  private async query(): Promise<void> {
    const { cluster } = this;
    const machine = cluster.world.pick(cluster.machines);
    const ask = cluster.world.pick([keysByCursor, (to: SearchClient) => to.keys(secret, "*")]);
    const found = await this.at(machine, (node) => ask(clientOf(node)));
    cluster.count(`query ${Array.isArray(found) ? "done" : "failed"}`);
    if (Array.isArray(found) && this.isIntact && String(found) !== String(permanentKeys))
      throw new Finding("wrong query result", `${machine.name} has found ${found}`);
  }

  private async migrate(): Promise<void> {
    const { world, groups } = this.cluster;
    const tag = world.pick(tags);
    const source = groups.find(({ leaders }) => leaders.some(({ node }) => owns(node, tag)));
    if (source === undefined) return;
    const slots = new Uint8Array(slotCount);
    slots[slotOfKey(tag)] = 1;
    await command(source.leaders[0], "migration", ({ cluster }) =>
      cluster?.slotsOf(source.number).begin(1 - source.number, slots),
    );
  }

  /** All clients, until the faults end. */
  async work(): Promise<void> {
    const { cluster } = this;
    const { world, plan } = cluster;
    const repeat = async (pauseMsMax: number, act: () => Promise<unknown>): Promise<void> => {
      while (cluster.isFaulty) {
        await act();
        await world.sleep(world.between(0, world.chance() < 0.5 ? 10 : pauseMsMax));
      }
    };
    // A group that loses its log may also lose a migration, which an operator must then repair.
    const migrates = plan.sizes.length > 1 && !["disaster", "hostile"].includes(plan.mode);
    await Promise.all([
      repeat(400, () => this.edit()),
      repeat(400, () => this.query()),
      repeat(4000, () => this.change(world.pick(changes))),
      migrates && repeat(2000, () => this.migrate()),
    ]);
  }

  /** Reads the documents of an index from the leaders, with ordinary commands. */
  private async documentsOf(index: string) {
    const all = [];
    for (const group of this.cluster.groups)
      all.push(
        ...(await this.eventually(
          () => group.leaders[0],
          async (node) => {
            const state = new SlotState(node.engine.slots.rows);
            if (state.isMigrating || state.rows.has(leftoverRow)) return undefined;
            return [...(await readDocuments(clientOf(node), index))];
          },
        )),
      );
    return all;
  }

  /** Repeats `work` until it returns an array. @throws Finding. */
  private async eventually<T>(
    machineOf: () => Machine | undefined,
    work: (node: StrongroomNode) => Promise<T[] | Plain | undefined>,
  ): Promise<T[]> {
    let result: unknown;
    await need(this.cluster.groups[0], "an answer to a search", async () => {
      const machine = machineOf();
      result = machine && (await this.at(machine, work));
      return Array.isArray(result);
    });
    return result as T[];
  }

  /** Checks all nodes of a healthy cluster. @throws Finding. */
  async check(): Promise<void> {
    const { cluster, data } = this;
    if (!this.isIntact) await this.define();
    for (const index of ["h", "j"]) {
      const documents = await this.documentsOf(index);
      for (const machine of cluster.machines)
        for (const query of [{ text: "*", matches: () => true }, data.query(), data.query()]) {
          const expected = documents.filter(([, each]) => query.matches(each)).map(([key]) => key);
          const ask = (node: StrongroomNode) =>
            clientOf(node).keys(index, query.text, ...queryVector);
          const found = await this.eventually(() => machine, ask);
          if (String(found) === String(expected.sort())) continue;
          const detail = `${machine.name} has found ${found} instead of ${expected}`;
          throw new Finding("wrong query result", `${detail} for ${query.text}`);
        }
    }
    // With several groups only the leaders have answered, but a follower may be the next one.
    for (const group of cluster.groups) {
      const sizeOf = ({ process }: Machine) => process?.replica?.search.metrics().documents;
      await need(group, "equal indexes", () => new Set(group.machines.map(sizeOf)).size === 1);
    }
  }
}
