/**
 * Records which backup timeline this group is writing. The leader proposes this write.
 * @module
 */
import { changeRows } from "./change-rows.ts";

export const backupRows = changeRows(
  { name: "backuprows", code: 0x0408, summary: "Change the timeline of a group's backup" },
  (keyspace) => keyspace.backup,
);

/** The row that says how the current timeline began. Its first word is the kind of origin. */
export const originName = "origin";

/** Prefix for the name of a setting that a restore inherits. See `replica/policies.ts`. */
export const policyRows = "policy:";
