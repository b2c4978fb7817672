/**
 * Changes the slots of this group. The leader proposes this write. The `owned` row lists the slots
 * that the group owns.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { SlotState } from "../../keyspace/slots/state.ts";
import { changeRows } from "./change-rows.ts";

export const slotRows = changeRows(
  { name: "slotrows", code: 0x0406, summary: "Change the slots of a group" },
  (keyspace) => keyspace.slots,
  ({ indexes }, changes) => {
    const written = new Map(changes.flatMap(({ name, to }) => (to === "" ? [] : [[name, to]])));
    // A query sees only the keys of its own group, so it would miss the migrated ones.
    if (indexes.all.size > 0 && new SlotState(written).outgoing?.state === "copying")
      throw new CommandError(
        "ERR a group with search indexes cannot migrate slots; drop them first",
      );
  },
);
