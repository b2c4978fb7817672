/**
 * Runs the commands of one step on the command line, under the step's condition. Like a person, the
 * operator follows the advice of a refusal, but only of one that the guides tell them to expect.
 * @module
 */

import assert from "node:assert/strict";
import { addAbortListener } from "node:events";
import { readdirSync, readlinkSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import type { Choices } from "../differential/random.ts";
import { placeOf, startProgram } from "../support/program.ts";
import type { Cluster, Node } from "./cluster.ts";
import { Deadline } from "./deadline.ts";
import type { Condition } from "./plan.ts";
import type { Writer } from "./writer.ts";

/** The errors of a failover, which a busy machine can cause at any time. */
const outages =
  /\[(ADMIN_OUTCOME_UNKNOWN|CLUSTER_(NO_LEADER|CUT_OFF)|NODE_NOT_LEADER|(LOG|PEER)_UNREACHABLE)\]/;

/** A command may first have to wait for a node to start. */
const commandExtraMs = 90_000;

interface Expectations {
  /** The node that receives the command. By default, the condition selects it. */
  readonly at?: Node;
  /** The command reads the node's configuration file instead of contacting the node. */
  readonly offline?: boolean;
  /** Roughly how long the command works, so that an interruption can reach all of its steps. */
  readonly lastsMs?: number;
  /** The output with which the command asks for a node that is down. */
  readonly needsAll?: RegExp;
  /** A refusal that ends by itself. */
  readonly notYet?: RegExp;
  /** The refusal of a repeated command whose first attempt has succeeded. */
  readonly alreadyDone?: RegExp;
}

/** The standard streams are sockets as well. */
function hasConnected(pid: number | undefined): boolean {
  try {
    const files = readdirSync(`/proc/${pid}/fd`).map((n) => readlinkSync(`/proc/${pid}/fd/${n}`));
    return new Set(files.filter((file) => file.startsWith("socket:"))).size > 2;
  } catch {
    // The process has closed a file or exited meanwhile.
    return false;
  }
}

export class Operator {
  readonly cluster: Cluster;
  readonly writer: Writer;
  readonly choices: Choices;
  readonly condition: Condition;
  /** The codes of the refusals after which a command was repeated. */
  readonly refusals = new Set<string>();
  private interruptions = 0;

  constructor(cluster: Cluster, writer: Writer, choices: Choices, condition: Condition) {
    this.cluster = cluster;
    this.writer = writer;
    this.choices = choices;
    this.condition = condition;
  }

  /** A running node, with the role that the condition asks for. */
  async pick(group = this.choices.of(this.cluster.groups)): Promise<Node> {
    const nodes = this.cluster.runningIn(group);
    if (this.condition !== "leader" && this.condition !== "follower") return this.choices.of(nodes);
    const leader = await this.cluster.leaderOf(group);
    if (this.condition === "leader" || nodes.length === 1) return leader;
    return this.choices.of(nodes.filter((node) => node !== leader));
  }

  private spawn(line: string, node: Node, offline = false) {
    const { site } = this.cluster;
    if (offline) this.cluster.configure(node);
    const place = offline ? ["--config", node.config] : placeOf(node);
    site.signal.throwIfAborted();
    site.note(`${node.name}$ strongroom ${line}`);
    const command = startProgram([...line.split(" "), ...place], node);
    const abort = addAbortListener(site.signal, () => command.signal("SIGKILL"));
    const deadline = new Deadline(site.passMs, performance.now() + commandExtraMs);
    const watchdog = setInterval(() => {
      if (deadline.hasPassed(command.output)) command.signal("SIGKILL");
    }, 1000);
    void command.ended.then(({ status, output }) => {
      clearInterval(watchdog);
      abort[Symbol.dispose]();
      site.note(`${node.name}: status ${status ?? command.child.signalCode}\n${output.trimEnd()}`);
    });
    return command;
  }

  /** Runs a command until it succeeds. @returns its standard output. */
  async run(line: string, expected: Expectations = {}, isRepeated = false): Promise<string> {
    const { cluster } = this;
    const node = expected.at ?? (await this.pick());
    const deadline = new Deadline(cluster.site.passMs);
    const needsAll = cluster.stopped.length > 0 ? expected.needsAll : undefined;
    for (let attempt = isRepeated ? 2 : 1; ; attempt++) {
      const command = this.spawn(line, node, expected.offline);
      // Some commands wait for the missing node instead of failing.
      while (command.alive && !needsAll?.test(command.output)) await delay(20);
      if (needsAll?.test(command.output)) await cluster.start();
      await command.ended;
      cluster.site.signal.throwIfAborted();
      const { child, output, printed } = command;
      if (child.exitCode === 0 || (attempt > 1 && expected.alreadyDone?.test(output)))
        return printed;
      const isExpected = [outages, needsAll, expected.notYet].some((one) => one?.test(output));
      const failure = `\`${line}\` ${child.killed ? "hangs" : "fails"} at ${node.name}:\n${output}`;
      assert(isExpected && !deadline.hasPassed(output), failure);
      this.refusals.add(/\[([A-Z_]+)\]/.exec(output)?.[1] ?? line);
      await delay(500 * attempt);
    }
  }

  async requireRefusal(line: string, at: Node, refusal: RegExp, offline = false): Promise<void> {
    const command = this.spawn(line, at, offline);
    await command.ended;
    assert.notEqual(command.child.exitCode, 0, `\`${line}\` was not refused`);
    if (!outages.test(command.output)) assert.match(command.output, refusal);
  }

  /** An interrupted step is interrupted at its first opportunity, and at some later ones. */
  private interrupts(): boolean {
    return this.condition === "interrupted" && (this.interruptions++ === 0 || this.choices.once(3));
  }

  /** Like `run`, but the command may first be killed at work, together with its node. */
  async change(line: string, expected: Expectations = {}): Promise<string> {
    if (!this.interrupts()) return this.run(line, expected);
    const at = expected.at ?? (await this.pick());
    const command = this.spawn(line, at, expected.offline);
    while (command.alive && command.output === "" && !hasConnected(command.child.pid))
      await delay(5);
    const share = (this.choices.below(25) / 25) ** 2;
    await Promise.race([command.ended, delay(share * (expected.lastsMs ?? 625))]);
    command.child.kill("SIGKILL");
    if (!expected.offline) await this.cluster.crash(at);
    await command.ended;
    return this.run(line, { ...expected, at }, true);
  }

  /** A point between two actions of a procedure at which a node may crash. */
  async mayCrash(node: Node): Promise<void> {
    if (!this.interrupts()) return;
    await delay(this.choices.below(1500));
    await this.cluster.crash(node);
  }
}
