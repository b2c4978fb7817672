/**
 * The hash slots that this group owns. They are replicated: a change is a write in the log.
 *
 * Hazard: a client's write must never follow the entry that gives its slot away. A slot that a
 * change removes is therefore closed before the change is proposed, and the proposer keeps the
 * order.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { allSlots, difference, formatSlots, parseSlots } from "../../base/slots.ts";
import { slotRows } from "../../state/commands/server/slot-rows.ts";
import { givenUpRow, SlotState, setupRow } from "../../state/keyspace/slots/state.ts";
import { giveUpSlots } from "../../state/keyspace/slots/steps.ts";
import type { RowChange, StoredRows } from "../../state/keyspace/stored-rows.ts";
import type { SlotOwnership } from "../api/settings-api.ts";
import { writeRows } from "../propose/own-write.ts";
import type { Proposer } from "../propose/proposer.ts";

/** What is known about the slots outside of the log. */
export interface InitialSlots {
  /** The slots before the first change. Null means all slots, and clients need not know of them. */
  readonly first: string | null;
  /** See `KeyringFileDocument.givenUpSlots`. */
  readonly givenUp: string | undefined;
  /** The number of the group in its cluster, or 0 for a single node. */
  readonly group: number;
}

export class GroupSlots implements SlotOwnership {
  private readonly onChange: () => void;
  private readonly stored: StoredRows;
  private readonly proposer: Proposer;
  private first: string | null;
  private readonly givenUp: string | undefined;
  private readonly group: number;
  /** The slots that remain after each change that is in progress. */
  private readonly remaining = new Set<Uint8Array>();
  private current: Uint8Array | null = null;
  private isRead = false;

  constructor(stored: StoredRows, proposer: Proposer, initial: InitialSlots, onChange: () => void) {
    this.onChange = onChange;
    this.stored = stored;
    this.proposer = proposer;
    this.first = initial.first;
    this.givenUp = initial.givenUp;
    this.group = initial.group;
    stored.changed = () => this.update();
  }

  get table(): Uint8Array | null {
    if (!this.isRead) this.update();
    return this.current;
  }

  get rows(): ReadonlyMap<string, string> {
    return this.stored.all;
  }

  get text(): string {
    return this.table === null ? allSlots : formatSlots(this.table);
  }

  private get areSlotsRecorded(): boolean {
    return new SlotState(this.rows).areSlotsRecorded;
  }

  /** True unless this copy shows that the group has the cluster's users. See `group-setup.ts`. */
  get awaitsSetup(): boolean {
    return this.group > 0 && (!this.areSlotsRecorded || this.rows.has(setupRow));
  }

  /** @throws GROUP_SETUP_PENDING. */
  requireSetup(): void {
    if (this.awaitsSetup) throw new StrongroomError("GROUP_SETUP_PENDING", `group ${this.group}`);
  }

  async endSetup(): Promise<void> {
    await this.change([{ name: setupRow, from: "yes", to: "" }]);
  }

  /** The slots that a recovery has given up, until the log says so too. */
  get unrecordedLoss(): Uint8Array {
    const isRecorded = this.givenUp === undefined || this.givenUp === this.rows.get(givenUpRow);
    return parseSlots(isRecorded ? "none" : this.givenUp.split(" ")[1]);
  }

  private update(): void {
    this.isRead = true;
    const owned = this.stored.all.get("owned") ?? (this.areSlotsRecorded ? null : this.first);
    const isDivided = owned !== null || this.remaining.size > 0 || this.unrecordedLoss.includes(1);
    this.current = isDivided
      ? difference(parseSlots(owned ?? allSlots), this.unrecordedLoss)
      : null;
    for (const left of this.remaining)
      left.forEach((stays, slot) => {
        if (stays === 0) (this.current as Uint8Array)[slot] = 0;
      });
    this.onChange();
  }

  /**
   * Records the initial slots, and those that a recovery has given up, if the log lacks them.
   * @param mayBeAlone - True for group 0 once it has applied a write. The record precedes all
   *   writes, so if it is missing, the group began as the only one, whatever the shared storage
   *   says now.
   */
  async claim(mayBeAlone = false): Promise<void> {
    if (this.first !== null && !this.areSlotsRecorded) {
      const setup = this.group > 0 ? [{ name: setupRow, from: "", to: "yes" }] : [];
      if (mayBeAlone) this.first = null;
      else await this.change([{ name: "owned", from: "", to: this.first }, ...setup]);
      this.update();
    }
    while (this.givenUp !== undefined && this.unrecordedLoss.includes(1)) {
      const mark = { name: givenUpRow, from: this.rows.get(givenUpRow) ?? "", to: this.givenUp };
      await this.change([mark, ...giveUpSlots(new SlotState(this.rows), this.unrecordedLoss)]);
    }
  }

  async change(changes: readonly RowChange[]): Promise<boolean> {
    const owned = changes.find(({ name }) => name === "owned");
    const left = owned === undefined || owned.to === "" ? null : parseSlots(owned.to);
    if (left !== null) this.remaining.add(left);
    this.update();
    try {
      return await writeRows(this.proposer, slotRows, changes);
    } finally {
      if (left !== null) this.remaining.delete(left);
      this.update();
    }
  }
}
