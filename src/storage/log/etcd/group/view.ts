/**
 * Remembers the leader and the members of the group, as this node has seen them in etcd. The
 * silence of a member begins when this node last saw a change of the member's key. This node
 * measures it on its own monotonic clock.
 * @module
 */
import type { LogIndex } from "../../../../base/brand.ts";
import type { Clock } from "../../../../base/ports.ts";
import type { Member } from "../../cluster-log.ts";
import type { KeyValue } from "../client/responses.ts";
import { nameIn } from "../format/keys.ts";
import { decodeLife, type LifeRecord } from "../format/life.ts";

export interface SeenLife extends LifeRecord {
  readonly createRevision: number;
  readonly modRevision: number;
  /** When this node saw the last change, on its monotonic clock. */
  readonly seenMs: number;
}

/** A life is silent after this many times the period for which a renewal is valid. */
export const silenceFactor = 1.1;

export class GroupView {
  /** The `leader` key. Its revision is the term. The incarnation is empty if nobody leads. */
  leader = { incarnation: "", revision: 0 };
  /** True if a node found that the log had lost entries. Nobody may lead. */
  lost = false;
  /** By incarnation. */
  readonly lives = new Map<string, SeenLife>();
  /** Index up to which the store of an incarnation is durable. */
  readonly synced = new Map<string, number>();
  /** No clock of another leader was above this, in milliseconds since 1970. */
  newestClockMs = 0;
  private readonly clock: Clock;
  private readonly self: { readonly incarnation: string };

  constructor(clock: Clock, self: { readonly incarnation: string }) {
    this.clock = clock;
    this.self = self;
  }

  /** Replaces everything by the result of a read. */
  load(found: {
    leader: KeyValue | undefined;
    lost: KeyValue | undefined;
    lives: readonly KeyValue[];
    synced: readonly KeyValue[];
  }): void {
    this.leader = leaderIn(found.leader);
    this.lost = found.lost !== undefined;
    const names = new Set(found.lives.map(({ key }) => nameIn(key)));
    for (const name of this.lives.keys()) if (!names.has(name)) this.lives.delete(name);
    for (const entry of found.lives) this.lifeChanged(entry);
    this.synced.clear();
    for (const entry of found.synced) this.syncedChanged(entry);
  }

  leaderChanged(entry: KeyValue): void {
    this.leader = leaderIn(entry);
  }

  lifeChanged(entry: KeyValue): void {
    const incarnation = nameIn(entry.key);
    if (this.lives.get(incarnation)?.modRevision === entry.modRevision) return;
    const record = decodeLife(entry.value);
    if (record === null) return;
    const { createRevision, modRevision } = entry;
    const seenMs = this.clock.monotonicMs();
    this.lives.set(incarnation, { ...record, createRevision, modRevision, seenMs });
    if (incarnation !== this.self.incarnation)
      this.newestClockMs = Math.max(this.newestClockMs, record.clockMs + record.validMs);
  }

  syncedChanged(entry: KeyValue): void {
    this.synced.set(nameIn(entry.key), Number(entry.value.toString()));
  }

  isAlive(life: SeenLife): boolean {
    return this.clock.monotonicMs() - life.seenMs <= silenceFactor * life.validMs;
  }

  member(incarnation: string): Member | null {
    const life = this.lives.get(incarnation);
    if (life === undefined) return null;
    const { nodeId, peerAddress, clientAddress } = life;
    const synced = (this.synced.get(incarnation) ?? 0) as LogIndex;
    const alive = this.isAlive(life);
    return { incarnation, nodeId, peerAddress, clientAddress, synced, alive };
  }

  get members(): Member[] {
    return [...this.lives.keys()].map((incarnation) => this.member(incarnation) as Member);
  }
}

function leaderIn(entry: KeyValue | undefined): { incarnation: string; revision: number } {
  if (entry === undefined) return { incarnation: "", revision: 0 };
  return { incarnation: entry.value.toString(), revision: entry.modRevision };
}
