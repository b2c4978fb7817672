/**
 * Pushes that fail inside their log entry: they throw, overrun, hang or kill the process, on all
 * nodes or on some. A poison stays active after the faults have ended, so the cluster must get rid
 * of it on its own, except where docs/operations/troubleshooting.md needs an operator.
 * @module
 */
import { StrongroomError } from "../../src/base/errors.ts";
import { outputGate } from "../../src/base/output-gate.ts";
import type { Watchdog, WatchdogMark } from "../../src/base/ports.ts";
import { stateFolderOf } from "../../src/node/state-directory.ts";
import { smallOptions } from "../../src/node/testing/harness.ts";
import type { CrashVariant } from "../../src/platform/testing/memory-disk.ts";
import { rpush } from "../../src/state/commands/lists/rpush.ts";
import type { Clients } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import type { Machine, NodeProcess } from "./machine.ts";
import type { Action } from "./operator.ts";
import { Finding } from "./world.ts";

const { stateDir = "", dataDir } = smallOptions;
const progressPath = `${stateFolderOf(stateDir, dataDir)}/progress`;
const effects = ["throws", "overruns", "hangs", "crashes"] as const;
type Effect = (typeof effects)[number];
const kept: CrashVariant = { kind: "kept" };
const lost: CrashVariant = { kind: "dropped" };
const aloneMsMax = 20_000;
/** The detail of the errors that a poison throws. */
export const poisoned = "poisoned";
/** Share of ordinary pushes in which the kernel writes the progress file, or a node is killed. */
const writebackShare = 0.02;
const killShare = 0.002;

/** What a node does in the entry of a push. It returns if the node can finish that entry. */
type Strike = (machine: Machine) => void;

type Scene = (leader: Machine, clients: Clients) => Promise<void>;

/** The entry that a process is applying. */
interface Running {
  readonly machine: Machine;
  readonly index: number;
  readonly mark: WatchdogMark;
}

let running: Running | null = null;

const { run } = rpush;
Object.assign(rpush, {
  run(...[context, parsed, reply]: Parameters<typeof run>) {
    run(context, parsed, reply);
    if (!outputGate.isClosed || running === null) return;
    running.machine.group.cluster.poison.strike(running.machine, parsed.args.text(1));
  },
});

export class Poison {
  /** True once a node has failed at an entry. */
  hasStruck = false;
  /** The time of the last kill in a replay, which can come after the other faults have ended. */
  lastKillMs = 0;
  private readonly cluster: Cluster;
  /** By the token of the push. */
  private readonly strikes = new Map<string, Strike>();
  /** The proposer of each poison, until it has a record of it that survives a reboot. */
  private readonly unrecorded = new Map<string, Machine>();
  /** The last time that a proposer began to write such a record. */
  private recording: { machine: Machine; token: string; atMs: number } | null = null;
  /** By node and index: 1 for each death in the entry, and 2 for each trigger. */
  private readonly evidence = new Map<string, number>();

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  watchdogOf(machine: Machine, process: NodeProcess): Watchdog {
    return {
      limitTurns: () => {},
      beginEntry: (index, _, mark) => {
        running = process.alive ? { machine, index, mark } : null;
      },
      endEntry: () => {
        running = null;
      },
      kill: () => process.alive && this.restart(machine, { kind: "kept" }),
    };
  }

  /** Kills the process. Its supervisor starts it again. */
  private restart(machine: Machine, variant: CrashVariant): void {
    const { world } = this.cluster;
    machine.kill(variant);
    // The machine has a different disk object if it was started and stopped in the meantime.
    const { disk } = machine;
    world.after(world.pick([200, 1500, 5000]), () => machine.disk === disk && machine.start());
  }

  strike(machine: Machine, token: string): void {
    const { world, plan, isFaulty } = this.cluster;
    this.strikes.get(token)?.(machine);
    if (!plan.hasPoison || !isFaulty) return;
    if (world.chance() < writebackShare) writeBack(machine);
    if (world.chance() < killShare) this.die(machine, world.pick([kept, kept, lost]));
  }

  private note(machine: Machine, what: string, weight: number): void {
    const { index } = running as Running;
    const key = `${machine.name} ${index}`;
    this.hasStruck = true;
    this.evidence.set(key, (this.evidence.get(key) ?? 0) + weight);
    this.cluster.count(`entry ${what}`);
    machine.note(`entry ${index} ${what}`);
  }

  private die(machine: Machine, variant: CrashVariant): never {
    this.note(machine, "kills the node", 1);
    this.restart(machine, variant);
    throw new StrongroomError("NODE_STOPPING", poisoned);
  }

  private suffer(machine: Machine, effect: Effect): never {
    if (effect === "crashes") this.die(machine, kept);
    this.note(machine, effect, 2);
    if (effect === "throws") throw new StrongroomError("STORE_RECORD_DAMAGED", poisoned);
    if (effect === "overruns") throw new StrongroomError("REQUEST_OVERRAN", poisoned);
    writeBack(machine, (running as Running).mark);
    // The watchdog's mark must survive even a power failure.
    this.restart(machine, this.cluster.world.pick([kept, kept, lost]));
    throw new StrongroomError("NODE_STOPPING", poisoned);
  }

  /** Sends a push that fails on these nodes. @returns true if it was acknowledged. */
  private push(clients: Clients, leader: Machine, victims: readonly Machine[], effect: Effect) {
    return clients.perform("push", leader, (token) => {
      this.unrecorded.set(token, leader);
      this.strikes.set(token, (at) => {
        if (!victims.includes(at)) return;
        if (at === leader && effect !== "crashes") {
          this.unrecorded.delete(token);
          this.recording = { machine: at, token, atMs: this.cluster.world.nowMs };
        }
        this.suffer(at, effect);
      });
    });
  }

  /** Sends one or two pushes that fail on all nodes, on the leader, or on some. */
  readonly send: Scene = async (leader, clients) => {
    const { world } = this.cluster;
    const { machines } = leader.group;
    const some = machines.filter(() => world.chance() < 0.5);
    const victims = world.pick([machines, machines, [leader], some]);
    const effect = world.pick(effects);
    const pushes = [this.push(clients, leader, victims, effect)];
    if (world.chance() < 0.5) await world.sleep(world.between(0, 1));
    if (world.chance() < 0.4) pushes.push(this.push(clients, leader, victims, effect));
    await Promise.all(pushes);
  };

  /** Kills all nodes but one, which must not drop an acknowledged entry while it is alone. */
  private async leaveAlone(survivor: Machine): Promise<void> {
    const { world } = this.cluster;
    const others = survivor.group.machines.filter((machine) => machine !== survivor);
    for (const machine of others) machine.kill(world.pick([kept, lost]));
    await world.until(() => survivor.serves, aloneMsMax);
    for (const machine of others) machine.start();
  }

  /**
   * The leader dies after an acknowledged push. It returns, perhaps with a progress file from
   * before the push had finished, and is killed in that entry again and again.
   */
  private readonly killInReplay: Scene = async (leader, clients) => {
    const { world } = this.cluster;
    let deathsLeft = 0;
    const strike = (at: Machine): void => {
      if (at !== leader) return;
      if (deathsLeft-- > 0) {
        this.lastKillMs = world.nowMs;
        this.die(at, kept);
      }
      writeBack(at);
    };
    if (!(await clients.perform("push", leader, (token) => this.strikes.set(token, strike))))
      return;
    deathsLeft = world.pick([2, 3]);
    leader.kill(world.pick([kept, lost]));
    leader.start();
    await this.leaveAlone(leader);
  };

  /** A follower fails at an acknowledged push, and the others die before it has started again. */
  private readonly failAlone: Scene = async (leader, clients) => {
    const { world } = this.cluster;
    const follower = world.pick(leader.group.machines.filter((machine) => machine !== leader));
    if (!(await this.push(clients, leader, [follower], "hangs"))) return;
    await world.until(() => follower.process === null, 500);
    await this.leaveAlone(follower);
  };

  /** Only the leader fails. The followers finish the entry, but cannot take over in time. */
  private readonly lateFollowers: Scene = async (leader, clients) => {
    const { world, network } = this.cluster;
    const followers = leader.group.machines.filter((machine) => machine !== leader);
    const links = followers.map(({ name, home }) => network.link(name, home.host));
    for (const link of links) link.isCut = true;
    await this.push(clients, leader, [leader], world.pick(effects));
    await world.until(() => leader.serves, world.pick([5000, aloneMsMax]));
    for (const link of links) link.heal();
  };

  /** The situations that random faults rarely produce. */
  readonly races: Readonly<Record<string, Scene>> = {
    "kills in a replay": this.killInReplay,
    "failed follower alone": this.failAlone,
    "late followers": this.lateFollowers,
  };

  /** Makes an action of a scene, which waits a moment for a leader. */
  actionOf(scene: Scene, clients: readonly Clients[]): Action {
    return async ({ group }, cluster) => {
      const hasLeader = await cluster.world.until(() => group.leaders.length > 0, 3000);
      if (hasLeader && cluster.isFaulty) await scene(group.leaders[0], clients[group.number]);
    };
  }

  /** After a reboot, the proposer no longer knows that it has not finished its last entries. */
  rebooted(machine: Machine): void {
    for (const [token, proposer] of this.unrecorded)
      if (proposer === machine) this.strikes.delete(token);
  }

  /** The interrupted write may have been the record of a poison. */
  lostPower(machine: Machine): void {
    const { recording } = this;
    if (recording?.machine === machine && recording.atMs === this.cluster.world.nowMs)
      this.strikes.delete(recording.token);
  }

  /** For a lost progress file, or a log that the proposer cannot continue. */
  cure(): void {
    this.strikes.clear();
  }

  /**
   * @returns true if the alarm is a halt that the node recovers from on its own.
   * @throws Finding if the node has dropped an entry without sufficient reason.
   */
  explains(machine: Machine, event: string, detail: string): boolean {
    const index = /^entry (\d+)/.exec(detail)?.[1];
    if (event === "entry-dropped" && (this.evidence.get(`${machine.name} ${index}`) ?? 0) < 2)
      this.cluster.world.fail(new Finding("needless drop", `${machine.name}: ${detail}`));
    return event === "halted" && (detail.includes(poisoned) || /NODE_ENTRY_FAILED/.test(detail));
  }
}

/** Makes the progress file durable as it is now, after the watchdog's mark if there is one. */
function writeBack({ disk }: Machine, mark?: WatchdogMark): void {
  if (disk.status(progressPath) === null) return;
  const file = disk.open(progressPath, { mode: "write" });
  if (mark !== undefined) file.write(Uint8Array.of(mark.value), mark.position);
  file.sync();
  file.close();
}
