// Goal: no credential and no ACL rule grants more rights on the admin port than it should.
import { expect, test } from "vitest";
import type { Principal } from "./rights.ts";
import { hasRight } from "./rights.ts";
import { usersInMemory } from "./testing/double.ts";

const rights = ["user", "login", "monitor", "status", "inspect", "admin", "operator"] as const;
const heldBy = (who: Principal): string => rights.filter((one) => hasRight(who, one)).join(" ");

test.for([
  [null, ""],
  ["read token", "monitor inspect"],
  ["token", "login monitor status inspect admin operator"],
] as const)("rights: the credential %s grants exactly '%s'", ([credential, held]) => {
  expect(heldBy({ credential, user: null })).toBe(held);
});

test.for([
  ["+@all -info", "user login"],
  ["+@all -shutdown", "user login monitor status"],
  ["+@all", "user login monitor status inspect admin"],
])("rights: the rules %s grant exactly '%s'", async ([rules, held]) => {
  const users = usersInMemory();
  await users.set("ann", ["on", ...rules.split(" ")]);
  expect(heldBy({ credential: null, user: users.get("ann") ?? null })).toBe(held);
});
