/**
 * Replaces this group's index definitions with newer ones from another group. The leader proposes
 * this write. See replica/search/groups/definitions.ts.
 * @module
 */
import { changeRows } from "../server/change-rows.ts";

export const indexRows = changeRows(
  { name: "indexrows", code: 0x0f11, summary: "Copy the definitions of search indexes" },
  (keyspace) => keyspace.indexes,
);
