/**
 * Selects the rows that a new group copies from an existing one.
 * @module
 */
import { blockRows, liftedRow } from "./blocked-commands.ts";
import { isRowOfNodes } from "./history.ts";

/** False for the rows about the nodes of a group, as opposed to its settings. */
export const isInheritedRow = (name: string): boolean =>
  !name.startsWith(blockRows) && name !== liftedRow && !isRowOfNodes(name);
