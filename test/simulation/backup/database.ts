/**
 * The states that one database has had: the cluster, or a copy of it. Some keys, the guests, are
 * written once and then only erased. A restore repeats later erasures, so they are compared apart.
 * @module
 */
import { nodePrimitives } from "../../../src/platform/crypto/node.ts";
import type { Replica } from "../../../src/replica/replica.ts";
import { Catalog } from "../../../src/state/commands/queues/catalog.ts";
import { Queue } from "../../../src/state/commands/queues/queue.ts";
import { keyState } from "../../../src/state/machine/key-state.ts";
import { stateHash } from "../../../src/state/machine/testing/state-hash.ts";
import { secret } from "../clients.ts";
import { type Lineage, type Point, pointOf } from "../lineage.ts";
import { Finding } from "../world.ts";

export const guests = [..."012345"].map((n) => `${secret}guest${n}`);

interface State {
  /** The digest of all keys except those in `guests`. */
  readonly hash: string;
  readonly guests: readonly string[];
}

export type Recorded = Point & State;

export function stateOf({ databases }: Replica): State {
  const sha256 = (data: Uint8Array): Buffer => nodePrimitives.sha256(data);
  const sum = stateHash(databases, sha256);
  const database = databases.database(0);
  const present = guests.filter((name) => database.exists(Buffer.from(name)));
  for (const name of present)
    sha256(keyState(database, Buffer.from(name))).forEach((byte, at) => {
      sum[at] ^= byte;
    });
  return { hash: sum.toString("hex"), guests: present };
}

/** A restored node moves and expires messages immediately, so it does not stay in such a state. */
export function hasQueueWork(internal: Replica["databases"]["internal"]): boolean {
  const catalog = new Catalog(internal);
  const hasExpired = ({ name }: { name: string }): boolean =>
    new Queue(internal, name).hasExpired(catalog.get(name)?.retentionMs ?? 0);
  return catalog.running("", 1).length > 0 || catalog.list("", Infinity).some(hasExpired);
}

export class Database {
  readonly name: string;
  /** The guests whose erasure an operator has asked for. */
  readonly requested = new Set<string>();
  /** The guests whose erasure was confirmed, with the timeline of that time. */
  readonly erased = new Map<string, string>();
  /** Null for a single node, whose history cannot fork. */
  private readonly lineage: Lineage | null;
  private readonly states = new Map<string, Recorded>();

  constructor(name: string, lineage: Lineage | null) {
    this.name = name;
    this.lineage = lineage;
  }

  /** Call between the events of the node that writes the backup. */
  record(replica: Replica): void {
    const { machine, control, databases, state } = replica;
    if (!state.isServing || machine.midEntry) return;
    if (hasQueueWork(databases.internal)) return;
    const point = pointOf(machine.appliedIndex, control.logDigest);
    if (!this.states.has(point.digest))
      this.states.set(point.digest, { ...point, ...stateOf(replica) });
  }

  /** The recorded states up to the head of a timeline, oldest first. @throws Finding. */
  statesUpTo(head: Point): Recorded[] {
    const { lineage } = this;
    if (lineage?.knows(head) === false)
      throw new Finding("wrong restore", `${this.name} never had entry ${head.index}`);
    const isBefore = (one: Point): boolean =>
      one.index <= head.index && lineage?.contains(head, one) !== false;
    return [...this.states.values()].filter(isBefore).sort((a, b) => a.index - b.index);
  }

  /** @throws Finding unless the restored state is the recorded one, less its own erasures. */
  compare(timeline: string, wanted: Recorded, found: State, mustErase: boolean): void {
    const about = `timeline ${timeline} of ${this.name} at entry ${wanted.index}`;
    if (found.hash !== wanted.hash) throw new Finding("wrong restore", about);
    for (const guest of guests) {
      const had = wanted.guests.includes(guest);
      const has = found.guests.includes(guest);
      if (had && !has && !this.requested.has(guest))
        throw new Finding("wrong restore", `${about} lacks ${guest}, which it has never erased`);
      if (has && (!had || (mustErase && this.erased.get(guest) === timeline)))
        throw new Finding("erasure undone", `${about} has ${guest}`);
    }
  }
}
