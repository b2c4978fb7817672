/**
 * A group's slots, and their migrations to and from other groups. This state consists of replicated
 * text rows (`StoredRows`). Each step of a migration is a list of changes to these rows, and is
 * applied only if all of them still have the expected values. A late or duplicate step therefore
 * has no effect.
 *
 *   owned      the slots that the group owns. If missing, it owns all slots
 *   undivided  exists if `owned` was deleted because the group was left alone, so it is not new
 *   out        "number state target slots problem" of the last move to another group
 *   in:GROUP   "number state slots parts" of the last move from that group
 *   leftover   slots that the group does not own, but in which it may still have keys
 *   given-up   "index slots" of the last recovery in which the group gave up slots
 *   setup      exists while a new group copies the users, functions and settings of another one
 *   removed    exists if the group accepts no more slots, because it is leaving the cluster
 *   queues     exists while the group has queues, which prevent it from leaving the cluster
 *   cluster-enabled   "no" if clients see a standalone server, whose slots cannot migrate
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { allSlots, formatSlots, parseSlots } from "../../../base/slots.ts";
import type { RowChange } from "../stored-rows.ts";

/** One byte per slot: 1 if the set contains it. */
export type SlotTable = Uint8Array;

const outgoingStates = ["copying", "given", "undone", "ended"] as const;
const incomingStates = ["receiving", "complete", "taken", "dropped"] as const;

export interface OutgoingMigration {
  /** The sequence number of the migration at the source. */
  readonly number: number;
  /**
   * In `copying`, the source owns the slots. In `given`, the target owns them or is about to. In
   * `undone`, the target will never own them. In `ended`, the target has learned the result.
   */
  readonly state: (typeof outgoingStates)[number];
  readonly target: number;
  readonly slots: SlotTable;
  /** The reason why the migration was rolled back, or "" if it was not. */
  readonly problem: string;
}

export interface IncomingMigration {
  readonly number: number;
  /**
   * In `receiving`, the target is receiving copies of the keys, and in `complete` it has received
   * all of them. In `taken`, it owns the slots. In `dropped`, it will never own them.
   */
  readonly state: (typeof incomingStates)[number];
  readonly slots: SlotTable;
  /** Counts the writes that carry copies, so that each is applied only once. */
  readonly parts: number;
}

export const leftoverRow = "leftover";
export const givenUpRow = "given-up";
export const removedRow = "removed";
export const setupRow = "setup";
export const undividedRow = "undivided";
export const queuesRow = "queues";
export const identityRow = "cluster-enabled";
/** The row for the last migration from a group. */
const incomingRow = (source: number): string => `in:${source}`;
const noSlots = "none";

function oneOf<State extends string>(states: readonly State[], text: string | undefined): State {
  const state = states.find((known) => known === text);
  if (state === undefined) throw new StrongroomError("FORMAT_RANGE", "the state of a move");
  return state;
}

/** Reads the rows, and prepares their changes. */
export class SlotState {
  readonly rows: ReadonlyMap<string, string>;

  constructor(rows: ReadonlyMap<string, string>) {
    this.rows = rows;
  }

  get owned(): SlotTable {
    return parseSlots(this.rows.get("owned") ?? allSlots);
  }

  /** False until the log says which slots the group has. One that began alone has all. */
  get areSlotsRecorded(): boolean {
    return this.rows.has("owned") || this.rows.has(undividedRow);
  }

  get isStandalone(): boolean {
    return this.rows.get(identityRow) === "no" && !this.rows.has("owned");
  }

  get leftover(): SlotTable {
    return parseSlots(this.rows.get(leftoverRow) ?? noSlots);
  }

  get outgoing(): OutgoingMigration | null {
    const text = this.rows.get("out");
    if (text === undefined) return null;
    const [number, state, target, slots = "", ...words] = text.split(" ");
    return {
      number: Number(number),
      state: oneOf(outgoingStates, state),
      target: Number(target),
      slots: parseSlots(slots),
      problem: words.join(" "),
    };
  }

  incoming(source: number): IncomingMigration | null {
    const text = this.rows.get(incomingRow(source));
    if (text === undefined) return null;
    const [number, state, slots = "", parts = 0] = text.split(" ");
    return {
      number: Number(number),
      state: oneOf(incomingStates, state),
      slots: parseSlots(slots),
      parts: Number(parts),
    };
  }

  /** The groups from which slots have been migrated. */
  get sources(): number[] {
    return [...this.rows.keys()].flatMap((name) => {
      const [kind, source] = name.split(":");
      return kind === "in" ? [Number(source)] : [];
    });
  }

  /** True while slots are being copied or handed over, from or to this group. */
  get isMigrating(): boolean {
    const isOpen = (source: number): boolean =>
      ["receiving", "complete"].includes(this.incoming(source)?.state ?? "");
    return (this.outgoing?.state ?? "ended") !== "ended" || this.sources.some(isOpen);
  }

  private change(name: string, to: string): RowChange {
    return { name, from: this.rows.get(name) ?? "", to };
  }

  /** Changes nothing, but makes a step fail if the row has changed. */
  keep(name: string): RowChange {
    return this.change(name, this.rows.get(name) ?? "");
  }

  setIdentity(isClusterEnabled: boolean): RowChange[] {
    return [this.change(identityRow, isClusterEnabled ? "yes" : "no"), this.keep("out")];
  }

  setOwned(slots: SlotTable): RowChange {
    return this.change("owned", formatSlots(slots));
  }

  setLeftover(slots: SlotTable): RowChange {
    const text = formatSlots(slots);
    return this.change(leftoverRow, text === noSlots ? "" : text);
  }

  setOutgoing({ number, state, target, slots, problem }: OutgoingMigration): RowChange {
    const text = `${number} ${state} ${target} ${formatSlots(slots)} ${problem}`;
    return this.change("out", text.trimEnd());
  }

  setIncoming(source: number, { number, state, slots, parts }: IncomingMigration): RowChange {
    return this.change(incomingRow(source), `${number} ${state} ${formatSlots(slots)} ${parts}`);
  }
}
