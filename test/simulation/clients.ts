/**
 * The clients of a group. They send each command to any node that believes that it is the leader,
 * including a paused or deposed one, and record the result for `history.ts`.
 * @module
 */
import { StrongroomError } from "../../src/base/errors.ts";
import { hasFeature } from "../../src/base/feature-level.ts";
import { call } from "../../src/replica/api/call.ts";
import { ReplyError, type Value } from "../../src/resp/values.ts";
import { Args } from "../../src/state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../src/state/commands/command.ts";
import { commandNamed } from "../../src/state/commands/table.ts";
import { RandomJson } from "../../src/state/json/testing/random.ts";
import type { Group } from "./cluster.ts";
import { checkList, type Operation } from "./history.ts";
import type { Machine, NodeProcess } from "./machine.ts";
import { Finding, NoAnswer } from "./world.ts";

/** Part of every key and value. It must not appear in etcd or on a disk. */
export const secret = "s3cr3t";
/** Hash tags of slots that the first and the second of two groups own. */
const tags = ["{b}", "{a}"];
const replyTimeoutMs = 4000;

export class Clients {
  private readonly group: Group;
  readonly prefix: string;
  private readonly list: string;
  private readonly json: RandomJson;
  /** The operations on the list, and on a JSON array that is used in the same way. */
  private readonly lists: Map<string, Operation[]>;
  /** The process that has acknowledged a write, and the last entry that it had applied then. */
  private readonly witnesses = new Map<Operation, { process: NodeProcess; index: number }>();
  /** The acknowledged additions to a Bloom filter. */
  private readonly additions: Operation[] = [];
  /** The acknowledged samples of a time series. Their tokens are their times. */
  private readonly samples: Operation[] = [];
  private tokens = 0;

  constructor(group: Group) {
    this.group = group;
    this.prefix = `${tags[group.number]}${secret}`;
    this.list = `${this.prefix}list`;
    this.lists = new Map([this.list, `${this.prefix}document`].map((key) => [key, []]));
    this.json = new RandomJson(() => group.cluster.world.chance());
  }

  /** @returns undefined if the outcome is open. */
  async send(to: Machine, name: string, ...args: string[]): Promise<Value | undefined> {
    const { process, node } = to;
    if (process === null || node === null) return new ReplyError("no connection");
    const run = async (): Promise<Value> => {
      if (node.cluster?.leads !== true) return new ReplyError("not the leader");
      const spec = commandNamed(name) as CommandSpec;
      if (isWrite(spec) && node.engine.busy) {
        node.engine.requestReady();
        return new ReplyError("the server holds writes back");
      }
      const late = (): Error => new NoAnswer();
      // There is no such ACL user, so that poison blocks no command.
      const options = { late, userName: "nobody", ignoresHolds: true };
      return call(node.engine, spec, 0, Args.of(...args), options);
    };
    try {
      return await this.group.cluster.world.ask(process, run, replyTimeoutMs);
    } catch (error) {
      if (error instanceof NoAnswer) return undefined;
      if (error instanceof StrongroomError) return new ReplyError(error.message);
      throw error;
    }
  }

  /**
   * @param prepare - Learns the token of a push before it is sent.
   * @returns true if the operation has succeeded.
   */
  async perform(
    kind: Operation["kind"],
    to: Machine,
    prepare?: (token: string) => void,
  ): Promise<boolean> {
    const { cluster } = this.group;
    const { world } = cluster;
    const { process } = to;
    const key = prepare === undefined ? world.pick([...this.lists.keys()]) : this.list;
    const operations = this.lists.get(key) as Operation[];
    const token = kind === "push" ? `${secret}${this.group.number}.${++this.tokens}` : "";
    const beganMs = world.nowMs;
    const operation: Operation = { kind, token, beganMs, endedMs: 0, fate: "open", length: 0 };
    operations.push(operation);
    prepare?.(token);
    const reply = await (kind === "push" ? this.push(to, key, token) : this.last(to, key));
    operation.endedMs = world.nowMs;
    if (reply instanceof ReplyError) operation.fate = "refused";
    else if (reply !== undefined && process !== null) {
      operation.fate = "done";
      if (kind === "read") operation.token = reply?.toString() ?? "";
      else operation.length = Number(reply);
      this.witnesses.set(operation, { process, index: process.replica?.machine.appliedIndex ?? 0 });
    }
    const outcome = reply instanceof ReplyError ? reply.message.slice(0, 80) : operation.fate;
    world.detail(`${to.name}: ${kind} ${operation.token} ${outcome}`);
    cluster.count(`${kind} ${operation.fate}`);
    return operation.fate === "done";
  }

  private async push(to: Machine, key: string, token: string): Promise<Value | undefined> {
    if (key === this.list) return this.send(to, "rpush", key, token);
    const append = () => this.send(to, "json.arrappend", key, ".", `"${token}"`);
    const reply = await append();
    if (!(reply instanceof ReplyError && reply.message.includes("doesn't exist"))) return reply;
    const created = await this.send(to, "json.set", key, "$", `["${token}"]`, "nx");
    return created === "OK" ? 1 : created === null ? append() : created;
  }

  /** Reads the tokens from an index on. A negative index counts from the end. */
  private async tokensOf(to: Machine, key: string, from: number): Promise<Value | undefined> {
    if (key === this.list) return this.send(to, "lrange", key, `${from}`, "-1");
    const reply = await this.send(to, "json.get", key, `$[${from}:]`);
    return reply === null || Buffer.isBuffer(reply) ? JSON.parse(String(reply ?? "[]")) : reply;
  }

  private async last(to: Machine, key: string): Promise<Value | undefined> {
    const reply = await this.tokensOf(to, key, -1);
    return Array.isArray(reply) ? (reply[0] ?? null) : reply;
  }

  /** Adds an item to a filter that soon grows out of its key's record. */
  private async addItem(to: Machine): Promise<void> {
    const { cluster } = this.group;
    const { process } = to;
    const token = `${secret}${++this.tokens}`;
    const beganMs = cluster.world.nowMs;
    const options = ["capacity", "4", "error", "1e-40", "expansion", "30", "items", token];
    const reply = await this.send(to, "bf.insert", `${this.prefix}filter`, ...options);
    if (!Array.isArray(reply) || process === null) return;
    const added: Operation = { kind: "push", token, beganMs, endedMs: 0, fate: "done", length: 0 };
    this.additions.push(added);
    this.witnesses.set(added, { process, index: process.replica?.machine.appliedIndex ?? 0 });
    cluster.count("filter additions");
  }

  /** Adds a sample, which may be late, to a series whose rule counts the samples. */
  private async addSample(to: Machine): Promise<void> {
    const { cluster } = this.group;
    const { process } = to;
    const [series, counts] = [`${this.prefix}series`, `${this.prefix}counts`];
    const token = String(++this.tokens ^ 15);
    const beganMs = cluster.world.nowMs;
    const reply = await this.send(to, "ts.add", series, token, "1", "labels", secret, secret);
    if (typeof reply !== "number" || process === null) return;
    const added: Operation = { kind: "push", token, beganMs, endedMs: 0, fate: "done", length: 0 };
    this.samples.push(added);
    this.witnesses.set(added, { process, index: process.replica?.machine.appliedIndex ?? 0 });
    cluster.count("samples");
    if (this.samples.length % 16 !== 1) return;
    await this.send(to, "ts.create", counts);
    await this.send(to, "ts.createrule", series, counts, "aggregation", "count", "50");
  }

  /** Writes a large value. @returns true if that has succeeded. */
  async fill(to: Machine): Promise<boolean> {
    const { world, plan } = this.group.cluster;
    const value = secret.padEnd(plan.bulkBytes * world.between(0.5, 1), "x");
    const reply = await this.send(to, "set", `${this.prefix}${world.pick([0, 1, 2])}`, value);
    return reply !== undefined && !(reply instanceof ReplyError);
  }

  private act(to: Machine): Promise<unknown> {
    const { world, plan } = this.group.cluster;
    const choice = world.chance();
    if (choice < (plan.mode === "space" ? 0.45 : 0.15)) return this.fill(to);
    if (choice > 0.95) return this.send(to, "append", `${this.prefix}text`, secret);
    if (choice > 0.88) {
      const [name, ...words] = this.json.command(() => `${this.prefix}json`);
      return this.send(to, name, ...words);
    }
    const level = to.process?.replica?.control.featureLevel ?? 1;
    if (choice > 0.79 && hasFeature(level, "time-series")) return this.addSample(to);
    if (choice > 0.7 && hasFeature(level, "bloom-filters")) return this.addItem(to);
    return this.perform(world.pick(["push", "read"]), to);
  }

  /** One client, by default until the faults end. A late reply does not delay it for long. */
  async work(goesOn = () => this.group.cluster.isFaulty): Promise<void> {
    const { group } = this;
    const { world } = group.cluster;
    const sent: Promise<unknown>[] = [];
    while (goesOn()) {
      // Stale reads are most likely while two nodes believe that they lead.
      const isEager = world.chance() < (group.leaders.length > 1 ? 0.9 : 0.5);
      await world.sleep(world.between(0, isEager ? 4 : 700));
      const to: Machine | undefined = world.pick(group.leaders);
      if (to === undefined) continue;
      sent.push(this.act(to));
      await Promise.race([sent.at(-1), world.sleep(100)]);
    }
    await Promise.all(sent);
  }

  /**
   * Without etcd, the only copy of a write may be in the memory of the nodes. It survives if the
   * process that has acknowledged it stays alive or has flushed it, and keeps its disk. If it
   * is in the backup, only the operator can give it up.
   */
  private readonly mayBeLost = (push: Operation): boolean => {
    const { mayFork, cluster } = this.group;
    const witness = this.witnesses.get(push);
    if (mayFork) return true;
    if (this.group.lossMs < push.beganMs - replyTimeoutMs) return false;
    if (witness === undefined) return true;
    const isShipped = witness.index <= witness.process.shippedIndex;
    if (isShipped && cluster.destination?.wasIgnored === false) return false;
    return witness.process.brokenMs < Infinity && witness.process.savedIndex < witness.index;
  };

  /** @throws Finding. */
  async check(): Promise<void> {
    const [leader] = this.group.leaders;
    if (leader === undefined) throw new Finding("no progress", "the leader has gone");
    const allowances = { mayBeLost: this.mayBeLost, isOrdered: !this.group.mayFork };
    for (const [key, operations] of this.lists) {
      const list = await this.tokensOf(leader, key, 0);
      if (!Array.isArray(list)) throw new Finding("no progress", `the last read gave ${list}`);
      checkList(operations, list.map(String), allowances);
    }
    for (const { token } of this.additions.filter((added) => !this.mayBeLost(added))) {
      const reply = await this.send(leader, "bf.exists", `${this.prefix}filter`, token);
      if (reply !== true && reply !== 1)
        throw new Finding("acknowledged write lost", `${token}: ${reply}`);
    }
    for (const { token } of this.samples.filter((added) => !this.mayBeLost(added))) {
      const reply = await this.send(leader, "ts.range", `${this.prefix}series`, token, token);
      if (!Array.isArray(reply) || reply.length !== 1)
        throw new Finding("acknowledged write lost", `the sample at ${token}: ${reply}`);
    }
  }
}
