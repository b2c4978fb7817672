// Goal: a directory cannot keep a lockout from checking the KEKs of every node.
import { expect, test } from "vitest";
import { requireLeaders } from "./lockout.ts";

test("lockout: a group's nodes count only if its leader has listed them", () => {
  const groups = [{ group: 0 }, { group: 1 }];
  const check = (leads: boolean) => () =>
    requireLeaders(groups, [
      { group: 0, leads: true },
      { group: 1, leads },
    ]);
  expect(check(true)).not.toThrow();
  expect(check(false)).toThrow("group 1");
});
