// Goal: a list of options is read as its table says, and the first of several faults is reported.
// Method: a small table with one clause of each kind. The commands' own tables are in `testdata`.
import { expect, test } from "vitest";
import { CommandError } from "../keyspace/errors.ts";
import { Args } from "./args.ts";
import { type Clause, OptionReader } from "./clauses.ts";

const noted: Clause<string[]> = { store: (seen, at, args) => seen.push(args.text(at - 1)) };
const reader = new OptionReader<string[]>(
  {
    on: { ...noted, group: "switch", repeats: true },
    off: { ...noted, group: "switch" },
    early: { ...noted, notAfter: ["on"] },
    size: {
      hasOperand: true,
      conflict: () => new CommandError("second size"),
      incomplete: () => new CommandError("no size"),
      store: (seen, at, args) => seen.push(`size=${args.integer(at, "bad size")}`),
    },
  },
  (args, at) => new CommandError(`refused ${args.text(at)}`),
);
const read = (line: string) => reader.read(Args.of("key", ...line.split(" ")), 1, []).join(" ");

test("clauses: come in any order and case, and an exclusion can apply in one direction", () => {
  expect(read("Early ON size 3 on")).toBe("Early ON size=3 on");
});

test.each([
  ["on off", "refused off"],
  ["off on", "refused on"],
  ["off off", "refused off"],
  ["on size 1 early", "refused early"],
  ["size", "no size"],
  ["size on", "bad size"],
  ["size 1 size", "second size"],
  ["size x unknown", "bad size"],
  ["constructor size x", "refused constructor"],
])("clauses: the fault of '%s' is '%s'", (line, fault) => {
  expect(() => read(line)).toThrow(fault);
});
