/**
 * Gives servers the data of a case of the sweep, and encodes its requests.
 * @module
 */
import { hash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { chooser } from "../src/platform/testing/chooser.ts";
import { encode, RawClient, type Words, wordsOf } from "./raw-client.ts";
import { type Case, type Operation, scripts, type Variables } from "./sweep-cases.ts";
import { commandsToBuild, type Size, textOf } from "./sweep-data.ts";

const pipelineDefault = 256;
/** Data that is a whole database is too slow to copy, so its cases share it. */
const databaseOf: Readonly<Record<string, number>> = { documents: 0, keys: 1 };
/** Other cases run in `copiesDatabase`, on fresh copies. */
const originalsDatabase = 2;
const copiesDatabase = 3;

export interface Target {
  readonly port: number;
  readonly client: RawClient;
}

/** Encodes operations, each of which is a list of commands, `depth` to a pipeline. */
function pipelinesOf(operations: readonly (readonly Words[])[], depth = pipelineDefault): Buffer[] {
  return Array.from({ length: Math.ceil(operations.length / depth) }, (_, n) =>
    encode(operations.slice(n * depth, (n + 1) * depth).flat()),
  );
}

/** The requests of one case at one size. */
export class Load {
  /** The number of operations so far. */
  done = 0;
  private readonly case: Case;
  private readonly size: Size;
  private readonly value: string;
  private readonly placeholders: ReadonlyMap<string, string>;
  private readonly random = chooser(0);

  constructor(of: Case, size: Size, placeholders: ReadonlyMap<string, string>) {
    this.case = of;
    this.size = size;
    this.value = textOf(size);
    this.placeholders = placeholders;
  }

  private variables(s: number): Variables {
    const { elements: n, bytes: b } = this.size;
    const choice = this.random();
    const below = (limit: number): number => Math.floor(choice * limit);
    const other = (j: number): number => (below(n) + j * 7919) % n;
    return { n, b, value: this.value, i: this.done + s, s, r: below(n), below, other };
  }

  commandsOf(operation: Operation | undefined, variables = this.variables(0)): Words[] {
    const lines = [operation?.(variables) ?? []].flat();
    return lines.map((line) => wordsOf(line).map((word) => this.placeholders.get(word) ?? word));
  }

  /** @returns the pipelines that prepare a round, and those that are measured. */
  nextRound(count: number): { before: Buffer[]; operations: Buffer[] } {
    const { before, operation, pipeline } = this.case;
    const all = Array.from({ length: count }, (_, s) => this.variables(s));
    const each = (of: Operation): Words[][] => all.map((one) => this.commandsOf(of, one));
    this.done += count;
    return {
      before: before === undefined ? [] : pipelinesOf(each(before)),
      operations: pipelinesOf(each(operation), pipeline),
    };
  }
}

/** The data of one size, on several servers. */
export class Stage {
  private readonly targets: readonly Target[];
  private readonly size: Size;
  private readonly built = new Set<string>();
  private readonly placeholders = new Map<string, string>();

  private constructor(targets: readonly Target[], size: Size) {
    this.targets = targets;
    this.size = size;
  }

  /** Empties the servers. The last one provides the DUMP payloads, so all must accept those. */
  static async open(targets: readonly Target[], size: Size): Promise<Stage> {
    const stage = new Stage(targets, size);
    // A server may remember its largest value. A result must not depend on which cases have run.
    await stage.onAll([["SET", "string", textOf(size)], ["FLUSHALL"]]);
    for (const [name, source] of Object.entries(scripts)) {
      await stage.onAll([["SCRIPT", "LOAD", source]]);
      stage.placeholders.set(`lua:${name}`, source).set(`sha:${name}`, hash("sha1", source));
    }
    return stage;
  }

  private async onAll(commands: readonly Words[]): Promise<void> {
    const pipelines = pipelinesOf(commands.map((command) => [command]));
    for (const { client } of this.targets) await client.send(pipelines);
  }

  private async build(name: string): Promise<void> {
    if (this.built.has(name)) return;
    this.built.add(name);
    const database = databaseOf[name] ?? originalsDatabase;
    await this.onAll([["SELECT", database], ...commandsToBuild(name, this.size)]);
  }

  /** A query would be refused while the index is far behind the writes. */
  private async waitForIndex(): Promise<void> {
    const isIndexing = /\bindexing\r\n(?:\$\d+\r\n|[:,])1/;
    for (const { client } of this.targets)
      while (isIndexing.test(await client.run(["FT.INFO", "index"]))) await sleep(20);
  }

  private async addIdleClients(held: DisposableStack): Promise<void> {
    for (const { port } of this.targets)
      for (let n = 0; n < this.size.clients; n++)
        await held.use(await RawClient.connect(port)).run(["PING"]);
  }

  /** Calls `use` while every server has fresh data for the case, in the selected database. */
  async withLoad<T>(of: Case, use: (load: Load) => Promise<T>): Promise<T> {
    const stored = of.data.filter((name) => name !== "clients");
    const copies = stored.filter((name) => !(name in databaseOf));
    const database = databaseOf[stored.find((name) => name in databaseOf) ?? ""] ?? copiesDatabase;
    for (const name of stored) await this.build(name);
    await this.onAll([
      ["SELECT", copiesDatabase],
      ["FLUSHDB"],
      ["SELECT", originalsDatabase],
      ...copies.map((key) => ["COPY", key, key, "DB", database]),
      ["SELECT", database],
    ]);
    if (stored.includes("documents")) await this.waitForIndex();
    const load = new Load(of, this.size, this.placeholders);
    const words = load.commandsOf(of.operation).flat();
    for (const key of copies.filter((name) => words.includes(`dump:${name}`))) {
      const { client } = this.targets[this.targets.length - 1];
      this.placeholders.set(`dump:${key}`, await client.text("DUMP", key));
    }
    await this.onAll(load.commandsOf(of.once));
    using held = new DisposableStack();
    if (of.data.includes("clients")) await this.addIdleClients(held);
    const result = await use(load);
    await this.onAll(copies.map((key) => ["DEL", key]));
    return result;
  }
}
