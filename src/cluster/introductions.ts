/**
 * The leader sends its list of groups to every other group. Hazard: a new group has an empty list,
 * so the shared storage could show it an old document of any group, whose peer key has leaked.
 * Slots reach the new group over the same connection as this list, so etcd cannot withhold just the
 * list.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import type { Clock } from "../base/ports.ts";
import { type GroupList, listChanges } from "../state/keyspace/slots/group-list.ts";
import type { GroupSide } from "./slots/group-side.ts";

const retryMs = 1000;

export class Introductions {
  private readonly sideOf: (group: number) => GroupSide;
  private readonly clock: Clock;
  /** When to contact each group next, on the monotonic clock. Infinity if done or in progress. */
  private readonly dueMs = new Map<number, number>();

  constructor(sideOf: (group: number) => GroupSide, clock: Clock) {
    this.sideOf = sideOf;
    this.clock = clock;
  }

  /**
   * Call a few times per second while this node is the leader.
   * @param others - The groups that this node has accepted.
   * @param known - All groups that it knows, including its own.
   */
  tick(others: Iterable<number>, known: () => GroupList): void {
    for (const group of others) {
      if (this.clock.monotonicMs() < (this.dueMs.get(group) ?? 0)) continue;
      this.dueMs.set(group, Number.POSITIVE_INFINITY);
      void this.tell(group, known()).then((done) => {
        if (!done) this.dueMs.set(group, this.clock.monotonicMs() + retryMs);
      });
    }
  }

  private async tell(group: number, known: GroupList): Promise<boolean> {
    const side = this.sideOf(group);
    const news = new Map([...known].filter(([number]) => number !== group));
    try {
      const changes = listChanges((await side.state()).rows, news);
      return changes.length === 0 || (await side.change(changes));
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      return false;
    }
  }
}
