// Goal: a user who may only write a key never gets its contents.
// Method: all variants of all commands that such a user may run, on data that they do not name.
import { expect, test } from "vitest";
import { denialOf } from "../../src/state/acl/refusal.ts";
import { User } from "../../src/state/acl/user.ts";
import { Args } from "../../src/state/commands/args.ts";
import type { CommandSpec } from "../../src/state/commands/command.ts";
import { benchWith, specs } from "./cost/bench.ts";
import { callOf } from "./cost/calls.ts";
import { describe } from "./cost/commands.ts";
import { type Line, shortNames } from "./cost/data.ts";
import { variantsOf } from "./cost/variants.ts";

const user = new User("writer");
for (const rule of ["+@all", "%W~*"]) user.change(rule);

function isAllowed([name, ...words]: Line): boolean {
  const spec = specs.find((each) => each.name === name) as CommandSpec;
  return denialOf(user, spec, Args.of(...words), 0) === null;
}

test("write-only: no reply contains a value or a member", () => {
  const shape = { count: 3, names: { ...shortNames, value: "987654" } };
  const leaks: string[] = [];
  const candidates = specs.filter(({ keySpecs }) =>
    keySpecs?.some(({ flags }) => !flags.includes("access")),
  );
  for (const spec of candidates)
    for (const variant of variantsOf(spec)) {
      const { line, state } = callOf(spec, variant, { repeats: 1 });
      if (!isAllowed(line)) continue;
      const reply = benchWith(`secret ${state.name}`, () => state.build(shape)).ask(line);
      if (/98765|element3/.test(String(reply))) leaks.push(describe(line));
    }
  expect(candidates.length).toBeGreaterThan(80);
  expect(leaks).toEqual([]);
});

test.each([
  ["xclaim s g c 0 1-1", false],
  ["xclaim s justid justid 0 1-1 force", false],
  ["xclaim s g c 0 1-1 JUSTID", true],
  ["xautoclaim s g justid 0 0", false],
  ["xautoclaim s g c 0 0 count 5 justid", true],
  ["zadd z xx INCR 0 m", false],
  ["zadd incr ch 1 incr", true],
  ["set k v get", false],
])("write-only: %s is allowed: %s", (text, expected) => {
  expect(isAllowed(text.split(" "))).toBe(expected);
});
