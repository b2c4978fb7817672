/**
 * Changes the slots of this group. The leader proposes this write. The `owned` row lists the slots
 * that the group owns.
 * @module
 */
import { changeRows } from "./change-rows.ts";

export const slotRows = changeRows(
  { name: "slotrows", code: 0x0406, summary: "Change the slots of a group" },
  (keyspace) => keyspace.slots,
);
