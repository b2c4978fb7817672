/**
 * The faults. Each one begins, lasts for some time and ends. Two can overlap.
 * @module
 */
import { spawnSync } from "node:child_process";
import { appendFileSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { Choices } from "../differential/random.ts";
import type { FaultCluster } from "./cluster.ts";
import { Decay } from "./decay.ts";
import { ask } from "./healing.ts";
import { machinePorts, partsOf } from "./machines.ts";
import type { LinkState, Network } from "./network.ts";
import {
  directoryEtcd,
  etcds,
  groups,
  hasDecay,
  hasOwnEtcd,
  members,
  nodes,
  toleratedFailures,
} from "./options.ts";
import { nodeStates } from "./states.ts";

const all = [...members, ...nodes];
const processes = hasOwnEtcd ? partsOf("supervisor", "etcd", "node") : all;
const cut: LinkState = { lossPercent: 100 };
const zeros = Buffer.alloc(2 ** 20);

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;
/** On both sides of each threshold of the group's time. */
const clockErrorsMs = [400, 10_000, 4 * minuteMs, 6 * minuteMs, 59 * minuteMs, 61 * minuteMs]
  .concat(34 * dayMs, 36 * dayMs, 365 * dayMs)
  .flatMap((ms) => [ms, -ms]);
/** A group refuses these even if all of its nodes start with them. */
const refusedErrorsMs = clockErrorsMs.filter((ms) => ms < -60 * minuteMs || ms > 35 * dayMs);

type Fault = () => Promise<void>;

export class Faults {
  readonly decay: Decay;
  /** Resolves when the last corruption has healed, or `decay` has given up. */
  decayEnded: Promise<void> = Promise.resolve();
  private readonly cluster: FaultCluster;
  private readonly network: Network;
  private readonly choices: Choices;
  private readonly note: (text: string) => void;
  /** A disk is wiped or corrupted only if the data of the last such disk is back. */
  private wiping = false;
  private hasWrongClock = false;

  constructor(
    cluster: FaultCluster,
    network: Network,
    choices: Choices,
    note: (text: string) => void,
  ) {
    this.cluster = cluster;
    this.network = network;
    this.choices = choices;
    this.note = note;
    this.decay = new Decay(cluster, network, choices, note);
  }

  /**
   * Causes faults until `endMs` on the monotonic clock.
   * @param counts - Those of the clients, which keep changing.
   */
  async run(endMs: number, counts: { readonly succeeded: number }): Promise<void> {
    const { choices } = this;
    const cause = async (): Promise<void> => {
      while (performance.now() < endMs) {
        await choices.of(this.kinds)();
        // Two faults can cost the majority. If the faults came faster than the restarts,
        // there would be few writes to lose.
        const wanted = hasOwnEtcd && !choices.once(4) ? counts.succeeded + 50 : 0;
        await delay(500 + choices.below(2000));
        while (counts.succeeded < wanted && performance.now() < endMs) await delay(100);
      }
    };
    await Promise.all([cause(), cause(), this.moveSlots(endMs)]);
  }

  /** An operator moves slots from group to group all the time. */
  private async moveSlots(endMs: number): Promise<void> {
    const { choices } = this;
    for (let from = 0; groups.length > 1 && performance.now() < endMs;) {
      const to = (from + 1) % groups.length;
      const count = 1 + choices.below(8000);
      const command = `cluster move --from ${from} --to ${to} --count ${count}`;
      const { status } = await this.cluster.administer(choices.of(nodes), command.split(" "));
      const isDone = status === 0;
      this.note(`${command}: ${isDone ? "done" : "failed"}`);
      from = to;
      await delay(choices.below(2000));
    }
  }

  /** Frequent faults are listed several times. */
  private readonly kinds: readonly Fault[] = [
    () => this.kill(processes),
    () => this.kill(nodes),
    () => this.kill(nodes),
    () => this.pause(processes),
    () => this.pause(nodes),
    () => this.pause(nodes),
    () => this.partition("both directions"),
    () => this.partition("both directions"),
    () => this.partition("outgoing"),
    () => this.partition("incoming"),
    () => this.slowLinks(),
    () => this.clockStep(),
    () => this.clockStep(),
    () => this.fullDisk(),
    () => this.wipe(hasOwnEtcd ? partsOf("data") : members),
    () => this.wipe(nodes),
    ...Array<Fault>(hasDecay ? 4 : 0).fill(() => this.flipBits()),
    () => this.restart(),
    () => this.handOver(),
    () => this.rotateKey(),
    ...(hasOwnEtcd
      ? [
          () => this.kill(processes),
          () => this.pause(processes),
          () => this.blockPort(),
          () => this.blockPort(),
          () => this.cutPower(),
        ]
      : []),
    ...(toleratedFailures > 1
      ? [() => this.killTwo(), () => this.killTwo(), () => this.wipeTwo()]
      : []),
    ...(etcds.length <= 1
      ? []
      : [
          () => this.killEtcd(),
          () => this.killEtcd(),
          () => this.cutOffEtcd(),
          () => this.cutOffEtcd(),
          () => this.replaceDirectory(),
        ]),
  ];

  /** Milliseconds: often short, sometimes longer than a leader change. */
  private duration(): number {
    return 200 + this.choices.below(this.choices.once(3) ? 8000 : 2500);
  }

  private async kill(from: readonly string[]): Promise<void> {
    const name = this.choices.of(from);
    const ms = this.duration();
    this.note(`${name}: killed for ${ms} ms`);
    const start = await this.cluster.switchOff(name);
    await delay(ms);
    start();
  }

  private twoMachines(): string[] {
    const first = this.choices.of(nodes);
    return [first, this.choices.of(nodes.filter((name) => name !== first))];
  }

  private async killTwo(): Promise<void> {
    await Promise.all(this.twoMachines().map((name) => this.kill([name])));
  }

  /** Two stores vanish at once. Only one member does, because two would need an operator. */
  private wipeTwo(): Promise<void> {
    const [first, second] = this.twoMachines();
    return this.wipe([first, `${first}/data`], `${second}/data`);
  }

  /** The machines return in any order. A cold start takes long, so this fault is rare. */
  private async cutPower(): Promise<void> {
    if (!this.choices.once(3)) return;
    await Promise.all(nodes.map((name) => this.kill([name])));
  }

  private async killEtcd(): Promise<void> {
    const etcd = this.choices.of(etcds);
    const ms = 2 * this.duration();
    this.note(`${etcd.name}: all members killed for ${ms} ms`);
    const start = await this.cluster.switchOffEtcd(etcd);
    await delay(ms);
    start();
  }

  /** One group, or one of its nodes, loses an etcd that the others still reach. */
  private async cutOffEtcd(): Promise<void> {
    const { choices } = this;
    const etcd = choices.of(etcds);
    const some = choices.once(2) ? choices.of(groups) : [choices.of(nodes)];
    const ms = 2 * this.duration();
    this.note(`${some.join(", ")}: cut off from all members of ${etcd.name} for ${ms} ms`);
    await this.links([some, etcd.members], { there: cut, back: cut }, ms);
  }

  /** The nodes must refill an empty directory without an operator. */
  private async replaceDirectory(): Promise<void> {
    if (this.wiping) return;
    this.wiping = true;
    const ms = this.duration();
    this.note(`the directory is replaced by an empty one, off for ${ms} ms`);
    const start = await this.cluster.switchOffEtcd(directoryEtcd);
    for (const name of directoryEtcd.members) this.cluster.wipe(name);
    const etcd = this.cluster.membersOf(directoryEtcd);
    etcd.startOver();
    await delay(ms);
    start();
    void this.restored().then(async () => {
      await etcd.ready();
      this.wiping = false;
    });
  }

  private async restart(): Promise<void> {
    const name = this.choices.of(hasOwnEtcd ? [...nodes, ...processes] : nodes);
    this.note(`${name}: stopped cleanly`);
    this.cluster.signal(name, "SIGTERM");
  }

  private async handOver(): Promise<void> {
    const name = this.choices.of(nodes);
    this.note(`${name}: asked to lead`);
    await ask(this.network.address(name), ["CLUSTER", "FAILOVER"]);
  }

  /** An operator changes a key while other faults are active. */
  private async rotateKey(): Promise<void> {
    const name = this.choices.of(nodes);
    const purpose = this.choices.of(["storage", "log"]);
    this.note(`${name}: asked to rotate the ${purpose} key`);
    await this.cluster.administer(name, ["keys", "rotate", purpose]);
  }

  private async pause(from: readonly string[]): Promise<void> {
    const name = this.choices.of(from);
    const ms = this.duration();
    this.note(`${name}: paused for ${ms} ms`);
    this.cluster.signal(name, "SIGSTOP");
    await delay(ms);
    this.cluster.signal(name, "SIGCONT");
  }

  /** Changes the links between two sets of machines for some time. */
  private async links(
    [some, others]: readonly [readonly string[], readonly string[]],
    states: { readonly there: LinkState; readonly back: LinkState },
    ms: number,
  ): Promise<void> {
    const set = (there: LinkState, back: LinkState): void => {
      for (const one of some)
        for (const other of others) {
          this.network.link(one, other, there);
          this.network.link(other, one, back);
        }
    };
    set(states.there, states.back);
    await delay(ms);
    set({}, {});
  }

  /** Chooses some machines, and all others or a part of them. */
  private sides(): [string[], string[]] {
    const { choices } = this;
    const isAlone = (hasOwnEtcd && toleratedFailures === 1) || choices.once(2);
    const two = () => (hasOwnEtcd ? this.twoMachines() : [choices.of(members), choices.of(nodes)]);
    const some = isAlone ? [choices.of(all)] : two();
    const others = (names: string[]) => names.filter((name) => !some.includes(name));
    const parts = hasOwnEtcd ? [[choices.of(others(all))]] : [members, nodes];
    return [some, others(choices.of([all, ...parts]))];
  }

  /** A firewall separates only the nodes, only the members, or nodes from other members. */
  private async blockPort(): Promise<void> {
    const [some, from] = this.sides();
    const state = { ...cut, port: this.choices.of(machinePorts) };
    const ms = 2 * this.duration();
    this.note(`${some}: cut off from ${from.join(", ")}, on port ${state.port}, for ${ms} ms`);
    await this.links([some, from], { there: state, back: state }, ms);
  }

  private async partition(which: "both directions" | "outgoing" | "incoming"): Promise<void> {
    const [some, from] = this.sides();
    const ms = this.duration();
    this.note(`${some.join(" and ")}: cut off from ${from.join(", ")}, ${which}, for ${ms} ms`);
    const there = which === "incoming" ? {} : cut;
    const back = which === "outgoing" ? {} : cut;
    await this.links([some, from], { there, back }, ms);
  }

  private async slowLinks(): Promise<void> {
    const { choices } = this;
    const name = choices.of(all);
    const ms = 2 * this.duration();
    const state = { delayMs: choices.below(300), lossPercent: choices.below(10) };
    this.note(`${name}: ${state.delayMs} ms away, ${state.lossPercent} % loss, for ${ms} ms`);
    const others = all.filter((other) => other !== name);
    await this.links([[name], others], { there: state, back: state }, ms);
  }

  /**
   * Sets the clock of one node, or of a whole group, and sometimes restarts them with it. The fault
   * ends before a node that has started alone would believe its clock.
   */
  private async clockStep(): Promise<void> {
    const { choices, cluster, network } = this;
    const group = choices.of(groups);
    const states = await nodeStates(group.map((name) => network.address(name)));
    if (this.hasWrongClock || states.includes(null)) return;
    this.hasWrongClock = true;
    const names = choices.once(4) ? group : [choices.of(group)];
    const offsetMs = choices.of(names === group ? refusedErrorsMs : clockErrorsMs);
    const ms = 2 * this.duration();
    const restarts = choices.once(3);
    this.note(`${names}: clock off by ${offsetMs} ms for ${ms} ms${restarts ? ", restarted" : ""}`);
    for (const name of names) cluster.setClock(name, offsetMs);
    if (restarts) for (const name of names) cluster.signal(name, "SIGTERM");
    await delay(ms);
    for (const name of names) cluster.setClock(name, 0);
    this.hasWrongClock = false;
  }

  private async fullDisk(): Promise<void> {
    const name = this.choices.of(nodes);
    const ms = this.duration();
    this.note(`${name}: disk full for ${ms} ms`);
    const file = join(this.cluster.disk(name), "filler");
    // This is faster than writing. If it fails, the loop does all of the work.
    const { bavail, bsize } = statfsSync(this.cluster.disk(name));
    spawnSync("fallocate", ["--length", String(Math.floor(0.98 * bavail * bsize)), file]);
    try {
      for (;;) appendFileSync(file, zeros);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    }
    await delay(ms);
    rmSync(file, { force: true });
  }

  private async wipe(from: readonly string[], ...also: string[]): Promise<void> {
    if (this.wiping) return;
    this.wiping = true;
    const names = [this.choices.of(from), ...also];
    const ms = this.duration();
    this.note(`${names.join(" and ")}: disk replaced by an empty one, off for ${ms} ms`);
    const starts = await Promise.all(names.map((name) => this.cluster.switchOff(name)));
    for (const name of names) this.cluster.wipe(name);
    await delay(ms);
    for (const start of starts) start();
    void this.restored().then(() => {
      this.wiping = false;
    });
  }

  /** The repair overlaps with the next faults. */
  private async flipBits(): Promise<void> {
    if (this.wiping) return;
    this.wiping = true;
    this.decayEnded = this.decay.strike();
    void this.decayEnded.then(async () => {
      await this.restored();
      this.wiping = false;
    });
  }

  /** Resolves when all nodes and members serve. etcd does not survive two empty members. */
  private async restored(): Promise<void> {
    for (;;) {
      const states = await nodeStates(nodes.map((name) => this.network.address(name)));
      if (!states.includes(null) && (await this.cluster.hasAllMembers())) return;
      await delay(500);
    }
  }
}
