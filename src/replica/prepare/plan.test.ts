// Goal: a write gets the cheapest preparation that is safe for it.
// Method: tables of real commands. Each row changes one input of a write that needs little.
import { expect, test } from "vitest";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { commandNamed } from "../../state/commands/table.ts";
import {
  canSkip,
  collectionBytesMax,
  isLight,
  isWide,
  mayBeLight,
  planWrite,
  type WriteMemory,
  type WritePlan,
  type WriteSizes,
} from "./plan.ts";

const specOf = (name: string): CommandSpec => commandNamed(name) as CommandSpec;

const small: WriteSizes = {
  argumentCount: 3,
  argumentBytes: 20,
  inTransaction: false,
  namedBytes: 1000,
  pagedEntry: 0,
  needsDryRun: false,
};
/** Its limits are exactly enough for the worst case of `small`. */
const roomy: WriteMemory = {
  isComplete: true,
  hasRoom: true,
  maySwap: false,
  unitsLeft: 32_000,
  scriptUnitsLeft: 1,
  requestChangeMax: 2000,
};
const paged = { pagedEntry: 7 };

test.for<[string, Partial<WriteSizes>, Partial<WriteMemory>, WritePlan]>([
  ["hset", {}, {}, "load-keys"],
  ["hset", {}, { isComplete: false, hasRoom: false, maySwap: true }, "load-keys"],
  ["hset", paged, {}, "bounded-dry-run"],
  ["hset", paged, { isComplete: false }, "dry-run"],
  ["hset", paged, { hasRoom: false }, "dry-run"],
  ["hset", paged, { unitsLeft: 31_999 }, "dry-run"],
  ["hset", paged, { requestChangeMax: 1999 }, "dry-run"],
  ["hset", paged, { maySwap: true }, "dry-run-everywhere"],
  ["hset", { ...paged, argumentCount: 64 }, {}, "bounded-dry-run"],
  ["hset", { ...paged, argumentCount: 65 }, {}, "dry-run"],
  ["hset", { ...paged, argumentBytes: 1001 }, {}, "dry-run"],
  ["hset", { ...paged, needsDryRun: true }, {}, "dry-run"],
  ["hset", { ...paged, inTransaction: true }, {}, "dry-run"],
  ["hset", { inTransaction: true }, { maySwap: true }, "dry-run"],
  ["sort", { needsDryRun: true }, {}, "dry-run"],
  ["sort", { needsDryRun: true }, { maySwap: true }, "dry-run-everywhere"],
  ["del", paged, { isComplete: false }, "load-keys"],
  ["script", { inTransaction: true }, {}, "load-keys"],
  ["eval", paged, { hasRoom: false }, "load-keys"],
  ["eval", {}, { isComplete: false }, "script-dry-run"],
  ["eval", {}, { isComplete: false, scriptUnitsLeft: 0 }, "load-keys"],
])("plan: %s with %j and %j gets %s", ([name, sizes, memory, plan]) => {
  expect(planWrite(specOf(name), { ...small, ...sizes }, { ...roomy, ...memory })).toBe(plan);
});

test.for<[string, boolean, number, boolean]>([
  ["incr k", true, 100, true],
  ["incr k", false, 100, false],
  ["incr k", true, Infinity, false],
  ["lpop k", true, 100, true],
  ["lpop k 5", true, 100, false],
  ["ltrim k 0 1", true, 100, false],
  [`sadd k${" m".repeat(63)}`, true, 100, true],
  [`sadd k${" m".repeat(64)}`, true, 100, false],
  ["eval return 0", true, Infinity, true],
  ["eval return 0", false, 100, false],
])("plan: skipping the lookup, row %#", ([line, holdsAll, valueBytesMax, expected]) => {
  const [name, ...words] = line.split(" ");
  const spec = specOf(name);
  const args = Args.from(words.map((word) => Buffer.from(word)));
  expect(canSkip(spec, spec.parse(args), args.count, holdsAll, valueBytesMax)).toBe(expected);
});

test.for<[string, number, boolean]>([
  ["hset", 64 << 20, true],
  ["ltrim", 1 << 20, true],
  ["copy", 1 << 20, false],
  ["swapdb", 64 << 20, false],
  ["eval", 64 << 20, false],
])("plan: %s may use %i bytes directly; in a light transaction: %s", ([name, bytes, light]) => {
  expect(collectionBytesMax(isWide(specOf(name)))).toBe(bytes);
  expect(mayBeLight(specOf(name))).toBe(light);
});

test.for<[Partial<WriteSizes>, number, number, boolean]>([
  [{}, 16_000, 1000, true],
  [{}, 15_999, 1000, false],
  [{}, 16_000, 999, false],
  [paged, 16_000, 1000, false],
  [{ needsDryRun: true }, 16_000, 1000, false],
  [{ namedBytes: (64 << 20) + 1 }, Infinity, Infinity, false],
])("plan: a transaction with %j, %d units and %d bytes is light: %s", (row) => {
  const [sizes, unitsLeft, changeMax, expected] = row;
  expect(isLight({ ...small, ...sizes }, unitsLeft, changeMax)).toBe(expected);
});
