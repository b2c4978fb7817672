/**
 * Changes ACL users. ACL SETUSER, DELUSER and LOAD propose this write. Each row holds one user's
 * rules.
 * @module
 */
import { changeRows } from "./change-rows.ts";

export const userRules = changeRows(
  { name: "userrules", code: 0x0405, summary: "Change ACL users" },
  (keyspace) => keyspace.users,
);
