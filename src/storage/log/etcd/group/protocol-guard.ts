/**
 * Keeps processes with different protocol versions from sharing a log. The version that leads the
 * group stays, and the other one is refused.
 *
 * - A starting node writes no liveness record while the group is running with another version.
 * - Once a node has seen its own version lead, it deletes the liveness records of other versions.
 *   The release candidates check no versions in etcd, but cannot take over without a record.
 * - Only an authentic record is evidence, and a killed process's record only delays a start.
 *
 * Hazard: an expelled process creates a new record, and may win an election before that is deleted.
 * It then has a lease, but a leader without a record can be replaced at once. So its record and the
 * `leader` key move to an incarnation that nobody renews, and all nodes wait for that to expire.
 * @module
 */
import type { Clock, Random, Scheduler } from "../../../../base/ports.ts";
import { waitUntil } from "../../../../base/wait-until.ts";
import type { EtcdChannel } from "../client/channel.ts";
import { type Operation, writtenAt } from "../client/requests.ts";
import type { GroupKeys } from "../format/keys.ts";
import { newIncarnation } from "./heartbeat.ts";
import type { Observer } from "./observer.ts";
import { type GroupView, mixedVersions, silenceFactor } from "./view.ts";

/** Lasts as long as the process, which opens the log again after a snapshot or a recovery. */
export interface Admission {
  /** `established` once the node has seen a leader of its own version. */
  state: "starting" | "admitted" | "established";
}

interface ProtocolGuardDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly view: GroupView;
  readonly observer: Observer;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly admission: Admission;
}

const timeoutMs = 1000;
const pollMs = 100;

export class ProtocolGuard {
  private readonly deps: ProtocolGuardDeps;

  constructor(deps: ProtocolGuardDeps) {
    this.deps = deps;
  }

  private get running() {
    const { view } = this.deps;
    return [...view.livenessRecords].filter(([, one]) => one.isIncompatible && view.isAlive(one));
  }

  /** True while the group may belong to another version, which should then win its elections. */
  get defers(): boolean {
    return this.deps.admission.state !== "established" && this.running.length > 0;
  }

  /** Call before the first renewal. @throws CLUSTER_VERSIONS_MIXED. */
  async admit(): Promise<void> {
    const { view, observer, admission } = this.deps;
    if (admission.state !== "starting") return;
    await observer.refresh();
    const leaseMs = Math.max(0, ...this.running.map(([, { validMs }]) => validMs));
    const endMs = view.runningMs() + 2 * silenceFactor * leaseMs;
    // A group of this version would have ended such a term by then.
    const isLed = (): boolean =>
      this.running.some(([name, { renewals }]) => name === view.leader.incarnation && renewals > 2);
    await waitUntil(this.deps, { pollMs }, async () => {
      // A broken watch would make a running process look dead.
      if (leaseMs > 0) await observer.refresh();
      return this.running.length === 0 || isLed() || view.runningMs() > endMs;
    });
    const { running } = this;
    if (isLed() || (running.length > 0 && !view.members.some(({ alive }) => alive)))
      throw mixedVersions(running.map(([, record]) => record));
    admission.state = "admitted";
  }

  /**
   * Call after each change of the leader or of an incompatible record, which also repeats an
   * attempt that has failed. @throws GrpcError.
   */
  async expel(): Promise<void> {
    const { channel, keys, view, random, admission } = this.deps;
    const { leader } = view;
    if (admission.state === "admitted" && view.member(leader.incarnation)?.alive === true)
      admission.state = "established";
    if (admission.state !== "established") return;
    for (const [incarnation, { modRevision, value }] of this.running) {
      const compare = [
        writtenAt(keys.leader, leader.revision),
        writtenAt(keys.liveness(incarnation), modRevision),
      ];
      const success: Operation[] = [];
      if (incarnation === leader.incarnation) {
        const placeholder = newIncarnation(random);
        success.push(
          { kind: "put", key: keys.liveness(placeholder), value },
          { kind: "put", key: keys.leader, value: Buffer.from(placeholder) },
        );
      }
      success.push(...keys.livenessDeletion(incarnation));
      await channel.transact({ compare, success }, timeoutMs);
    }
  }
}
