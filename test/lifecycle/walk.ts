/**
 * One walk: a history, a sequence of procedures, and the final checks.
 * @module
 */

import assert from "node:assert/strict";
import { Choices } from "../differential/random.ts";
import { Intruders } from "../intruders/intruders.ts";
import { portSettings } from "../intruders/ports.ts";
import { program } from "../support/program.ts";
import type { Size } from "./ballast.ts";
import { checkCluster, requireAlarm } from "./checks.ts";
import { Cluster, type Node } from "./cluster.ts";
import { histories } from "./histories.ts";
import { Operator } from "./operator.ts";
import type { Condition, Step } from "./plan.ts";
import { drill } from "./procedures/backup.ts";
import { type Procedure, procedures } from "./procedures/index.ts";
import { joinNode } from "./procedures/machines.ts";
import { replaceLiveMachine } from "./procedures/own-etcd.ts";
import { outdatedSettings } from "./settings.ts";
import { Site } from "./site.ts";
import { Standby } from "./standby.ts";
import { Writer } from "./writer.ts";

const passMsPerKey = 0.06;
const passBytesPerMs = 5000;
/** A restore may undo a late revocation, and groups with different users exchange no slots. */
const withoutRevocations = ["restore", "add-group", "balance", "shrink", "shrink-and-detach"];

export const passMsOf = ({ keys, valueBytes }: Size): number =>
  keys * (passMsPerKey + valueBytes / passBytesPerMs);

export const textOf = ({ name, condition }: Step): string => `${name}:${condition}`;

async function takeNodeDown(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  const node = choices.of(cluster.nodes);
  await (choices.once(2) ? cluster.stop(node) : cluster.kill([node]));
  await cluster.leaderOf(node.group);
  await requireAlarm(
    cluster,
    await operator.pick(),
    new RegExp(cluster.hasOwnEtcd ? node.host : node.id),
  );
  await operator.writer.check();
}

async function conclude(operator: Operator): Promise<void> {
  await (operator.cluster.hasOwnEtcd ? replaceLiveMachine(operator) : joinNode(operator, 0));
  await drill(operator);
  await checkCluster(operator);
  await operator.writer.ballast.check();
  await operator.run("cluster doctor --deep");
  await operator.run("verify");
  const { hasOwnEtcd, nodes } = operator.cluster;
  const lost = nodes.length === 5 ? "two machines" : "one machine";
  const verdict = hasOwnEtcd ? `the cluster can lose any ${lost}\n` : "";
  assert.match(await operator.run("health"), new RegExp(`^${verdict}no alarm`));
}

/** Opens all ports for the intruders. An old release would let outdated files take effect. */
function settingsOfWalk(cluster: Cluster, node: Node): object {
  if (node.program !== program) return {};
  const ports = portSettings(cluster.authority, node.name, cluster.groups.length);
  return { ...ports, "admin-bind": node.host, ...outdatedSettings(cluster, node) };
}

export class Walk {
  readonly site = new Site();
  /** The steps that have begun. */
  readonly steps: Step[] = [];
  private readonly cluster = new Cluster(this.site);
  private readonly standby = new Standby(this.cluster);
  private readonly writer: Writer;
  private readonly intruders = new Intruders({
    authority: this.cluster.authority,
    nodes: () => this.cluster.nodes,
    password: () => this.cluster.passwords[0],
  });
  private readonly seeds: Choices;

  constructor(seed: number, size: Size, cacheBytes?: string) {
    this.writer = new Writer(this.cluster, size);
    this.site.passMs = passMsOf(size);
    const cache = cacheBytes === undefined ? {} : { "cache-bytes": cacheBytes };
    this.cluster.overrides = (node) => ({ ...settingsOfWalk(this.cluster, node), ...cache });
    this.seeds = new Choices(seed);
  }

  take(step: Step): Promise<void> {
    const { cluster, intruders } = this;
    const isFirst = this.steps.length === 0;
    const procedure = (isFirst ? histories : procedures)[step.name];
    // The first upgrade returns to a release candidate, which has no logins by certificate.
    const isUpgrade = ({ name }: Step): boolean => name === "upgrade";
    const runsOldRelease =
      isUpgrade(step) && this.steps[0].name.startsWith("rc.") && !this.steps.some(isUpgrade);
    this.steps.push(step);
    return this.perform(textOf(step), step.condition, async (operator) => {
      if (step.condition === "node-down") await takeNodeDown(operator);
      if (!isFirst) await intruders.grantAndRevoke();
      const isQuiet =
        isFirst ||
        runsOldRelease ||
        cluster.groups.length > 1 ||
        withoutRevocations.includes(step.name);
      await (isQuiet ? procedure(operator) : intruders.revokeDuring(procedure(operator)));
      await cluster.start();
      await checkCluster(operator);
      await this.standby.check();
      intruders.formerPasswords = cluster.passwords.slice(1);
      if (isFirst) await intruders.start();
    });
  }

  /** An empty node must be able to join, a drill must pass, and all nodes must have equal data. */
  finish(): Promise<void> {
    return this.perform("final checks", "follower", async (operator) => {
      await conclude(operator);
      await this.standby.compare(operator);
    });
  }

  private async perform(title: string, condition: Condition, work: Procedure): Promise<void> {
    const beginMs = performance.now();
    const { ballast } = this.writer;
    const bytesBefore = ballast.writtenBytes;
    // With a seed for each step, the timing of one step does not affect the choices of the next.
    const choices = new Choices(this.seeds.below(2 ** 31));
    const operator = new Operator(this.cluster, this.writer, choices, condition);
    this.site.note(`=== ${title}`);
    await work(operator);
    this.site.signal.throwIfAborted();
    assert(this.intruders.wrong.size === 0, [...this.intruders.wrong].join("\n"));
    const seconds = ((performance.now() - beginMs) / 1000).toFixed(1).padStart(5);
    const rate = (ballast.writtenBytes - bytesBefore) / 1000 / (performance.now() - beginMs);
    const ofBallast = ballast.keyCount > 0 ? `, ${rate.toFixed(2)} MB/s` : "";
    const refusals = [...operator.refusals].map((code) => `, repeated after ${code}`).join("");
    const writes = `${this.writer.acknowledged} writes${ofBallast}`;
    console.log(`  ${title.padEnd(32)} ${seconds} s, ${writes}${refusals}`);
  }

  async close(): Promise<void> {
    await Promise.all([this.site.close(), this.writer.stop(), this.intruders.stop()]);
  }
}
