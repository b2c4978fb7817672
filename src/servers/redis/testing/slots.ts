/**
 * For tests: the slots of a group, in memory.
 * @module
 */
import { allSlots, formatSlots } from "../../../base/slots.ts";
import type { SlotOwnership } from "../../../replica/api/settings-api.ts";

export class FakeSlots implements SlotOwnership {
  table: Uint8Array | null = null;
  readonly rows = new Map<string, string>();

  get text(): string {
    return this.table === null ? allSlots : formatSlots(this.table);
  }

  change(): Promise<boolean> {
    return Promise.resolve(false);
  }
}
