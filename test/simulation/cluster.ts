/**
 * The parts of a simulated cluster, and what has happened to it. The checks allow a loss or a fork
 * only after an event for which the documentation allows it.
 * @module
 */
import { Destination } from "./backup/destination.ts";
import { EtcdService } from "./etcd/service.ts";
import type { EtcdStore } from "./etcd/store.ts";
import { Lineage } from "./lineage.ts";
import { Machine, type NodeProcess } from "./machine.ts";
import { Network } from "./network.ts";
import type { Plan } from "./plan.ts";
import { Poison } from "./poison.ts";
import type { World } from "./world.ts";

export const etcdRoot = "/simulation";

export class Group {
  readonly cluster: Cluster;
  readonly number: number;
  readonly machines: Machine[];
  readonly lineage = new Lineage();
  /** The last reason why a node has halted or was refused. */
  readonly failures = new Map<Machine, string>();
  /** True once the log was closed or lost. The group may need `cluster recover` then. */
  mayNeedRecovery = false;
  /** True after an attack, `recover --from`, or a restore of etcd without `cluster close`. */
  mayFork = false;
  /** When an operator first tried to raise the feature level. */
  raisedMs = Number.POSITIVE_INFINITY;
  /** True once the list of nodes in etcd may lack one. */
  hasForgotten = false;

  constructor(cluster: Cluster, number: number, size: number) {
    this.cluster = cluster;
    this.number = number;
    this.machines = [..."abcde".slice(0, size)].map((name) => new Machine(name + number, this));
  }

  /** True if an upgrade could not know that this process has the old build. */
  readonly mayMissUpgrade = ({ beganMs }: NodeProcess): boolean =>
    this.raisedMs < Infinity && (this.hasForgotten || beganMs > this.raisedMs - 5000);

  get leaders(): Machine[] {
    return this.machines.filter(({ node }) => node?.cluster?.leads === true);
  }

  /** True if the data of the machine is also in the store of another machine that is serving. */
  hasCopyOf(machine: Machine): boolean {
    const isCopy = ({ serves, stored }: Machine): boolean =>
      serves && stored.index > 0 && this.lineage.contains(stored, machine.stored);
    return this.machines.some((other) => other !== machine && isCopy(other));
  }
}

export class Cluster {
  readonly world: World;
  readonly plan: Plan;
  readonly network: Network;
  readonly etcd: EtcdService;
  readonly groups: Group[];
  /** Null in a run without a backup. */
  readonly destination: Destination | null;
  readonly poison: Poison = new Poison(this);
  /** How often each fault, command and alarm has occurred. */
  readonly counts = new Map<string, number>();
  readonly backups: EtcdStore[] = [];
  /** When etcd last lost data. */
  lossMs = Number.NEGATIVE_INFINITY;
  /** False once the faults have ended. */
  isFaulty = true;
  onAlarm: (machine: Machine) => void = () => {};

  constructor(world: World, plan: Plan) {
    this.world = world;
    this.plan = plan;
    this.network = new Network(world);
    this.etcd = new EtcdService(world, this.network);
    this.etcd.quotaBytes = plan.quotaBytes;
    this.groups = plan.sizes.map((size, number) => new Group(this, number, size));
    this.destination = plan.hasBackup ? new Destination(this.groups[0]) : null;
  }

  get machines(): Machine[] {
    return this.groups.flatMap(({ machines }) => machines);
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  /** An id for a request of an operator. */
  requestId(): string {
    return this.world.random.bytes(16).toString("hex");
  }
}
