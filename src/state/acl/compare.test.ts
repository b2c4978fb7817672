// Goal: a user who can do anything that another one cannot is always recognized, and the common
// ways of narrowing permissions are not mistaken for that.
import { expect, test } from "vitest";
import { permitsMore } from "./compare.ts";
import { User } from "./user.ts";

const userOf = (rules: string): User => User.parse("app", rules) as User;

test.each([
  ["+get", "+@read"],
  ["+select|0", "+select|1 +select|0"],
  ["+select|0", "+select"],
  ["~app:a*b", "~other ~app:*"],
  ["%R~app:*", "~app:*"],
  ["~app:*", "~*"],
  ["&news:1", "&news:*"],
  ["db=1", "db=1,2"],
  ["db=1", "alldbs"],
  ["(~a +get)", "(~a +get) (~b +set)"],
  ["(~a +get)", "~* +@all"],
])("permissions: %s is narrower than %s", (narrow, wide) => {
  expect(permitsMore(userOf(narrow), userOf(wide))).toBe(false);
  expect(permitsMore(userOf(wide), userOf(narrow))).toBe(true);
});

test.each([
  ["~ab*", "~a?*"],
  ["%W~a", "%R~a"],
  ["~a +set", "(~a +get) (~b +set)"],
])("permissions: %s may permit more than %s", (one, other) => {
  expect(permitsMore(userOf(one), userOf(other))).toBe(true);
});

test("permissions: removing one of many selectors permits nothing new", () => {
  const selectors = Array.from({ length: 100 }, (_, n) => `(~${n} +get)`);
  expect(permitsMore(userOf(selectors.slice(1).join(" ")), userOf(selectors.join(" ")))).toBe(
    false,
  );
});
