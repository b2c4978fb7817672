/**
 * Finds out whether this node's machine is much slower than another one of its group. It measures
 * how long the node waits for a CPU, and how long the machine's own etcd member takes to sync its
 * disk.
 *
 * Hazard: a leader does more work than its followers, and heavy load or a shared disk can slow all
 * machines, which a handover would not cure. The CPU wait is therefore measured on an idle thread,
 * and a machine counts as slow only if its shortest recent delay is far longer than another
 * machine's longest.
 *
 * See docs/design/replication.md#who-leads.
 * @module
 */
import type { Alarm } from "../../base/alarm.ts";
import type { Scheduler, Timings } from "../../base/ports.ts";
import { abortable } from "../../base/timeout.ts";
import type { MachineDelays, SpeedReport } from "../../replica/api/machine-api.ts";
import type { Replica } from "../../replica/replica.ts";
import { statusCall } from "../../replica/status.ts";
import { type ClusterLog, liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import { inTime } from "../doctor/examination.ts";
import { clientUrlOf } from "../machines/addresses.ts";

const windowMs = 5000;
const windowsKept = 3;
/** A machine is never reported as slow for a disk sync or CPU wait that is shorter than this. */
const slowMsMin = 25;
const slowFactor = 4;
const statusMsMax = 3000;

const descriptions: Record<keyof MachineDelays, string> = {
  syncMs: "a sync of its disk takes",
  wakeMs: "its node waits for a CPU for",
};

/** The running totals of disk sync times and of waits for a CPU, or null where unknown. */
type Totals = Readonly<Record<keyof MachineDelays, Timings | null>>;

interface SpeedDeps {
  readonly scheduler: Pick<Scheduler, "delay">;
  readonly alarm: Alarm;
  readonly totals: () => Promise<Totals>;
  /** Fetches the speed measurements of the other nodes, leaving out those that do not respond. */
  readonly others: () => Promise<readonly SpeedReport[]>;
}

/**
 * The mean delay between two readings of a running total, or null if nothing was measured in
 * between or the total has been reset.
 */
function meanMs(before: Timings | null, now: Timings | null): number | null {
  if (before === null || now === null || now.count <= before.count) return null;
  return (now.totalMs - before.totalMs) / (now.count - before.count);
}

export class MachineSpeed implements SpeedReport {
  recent: readonly MachineDelays[] = [];
  slowness: string | null = null;
  private readonly deps: SpeedDeps;
  private last: Totals | null = null;

  constructor(deps: SpeedDeps) {
    this.deps = deps;
  }

  /**
   * Measures this machine's disk sync times and CPU waits for a few seconds. Only if they are long
   * does it fetch the other nodes' measurements for comparison.
   */
  async measure(signal: AbortSignal): Promise<void> {
    const { scheduler, totals, alarm } = this.deps;
    const before = this.last ?? (await abortable(totals(), signal));
    await scheduler.delay(windowMs, signal);
    const now = await abortable(totals(), signal);
    this.last = now;
    const wakeMs = meanMs(before.wakeMs, now.wakeMs);
    const syncMs = meanMs(before.syncMs, now.syncMs);
    this.recent = [...this.recent, { wakeMs, syncMs }].slice(-windowsKept);
    const slowness = await abortable(this.compare(), signal);
    if (slowness !== null && this.slowness === null) alarm("machine-slow", slowness);
    this.slowness = slowness;
  }

  private async compare(): Promise<string | null> {
    if (this.recent.length < windowsKept) return null;
    for (const kind of ["syncMs", "wakeMs"] as const) {
      const ownMs = Math.min(...this.recent.map((one) => one[kind] ?? 0));
      if (ownMs < slowMsMin) continue;
      const others = await this.deps.others();
      const comparable = others.filter(({ recent }) => recent.length === windowsKept);
      const worst = comparable.map(({ recent }) =>
        Math.max(...recent.map((one) => one[kind] ?? Infinity)),
      );
      const otherMs = Math.min(...worst);
      if (ownMs < slowFactor * otherMs) continue;
      const times = `${Math.round(ownMs)} ms, against ${Math.ceil(otherMs)} ms on another machine`;
      return `${descriptions[kind]} ${times}`;
    }
    return null;
  }
}

/**
 * Adds the background job that measures this machine's disk sync times and CPU waits.
 * @returns null if the node has no watchdog thread that measures CPU waits.
 */
export function watchSpeed({ node, jobs }: Replica, log: ClusterLog): MachineSpeed | null {
  const { scheduler, alarm, peers, watchdog } = node;
  if (watchdog?.lateWakeUps === undefined) return null;
  const machine = node.cluster?.machine;
  const totals = async (): Promise<Totals> => ({
    wakeMs: watchdog.lateWakeUps?.() ?? null,
    syncMs: (await machine?.members.walSyncs(clientUrlOf(machine.file.address))) ?? null,
  });
  const ask = async (member: Member): Promise<SpeedReport | []> => {
    const status = await inTime(() => peers.atNode(member, statusCall), scheduler, statusMsMax);
    // Ignore a node that does not respond, because `strongroom health` already reports it.
    return status instanceof Error ? [] : (status.cluster?.speed ?? []);
  };
  const others = async () => (await Promise.all(liveOthers(log).map(ask))).flat();
  const speed = new MachineSpeed({ scheduler, alarm, totals, others });
  jobs.whileServing("machine-speed", {}, (signal) => speed.measure(signal));
  return speed;
}
