/**
 * The limits of one request, from docs/redis-differences.md, docs/json.md, docs/search.md and the
 * section on memory in docs/operations/configuration.md. The requests change only the key `k`.
 * @module
 */
import { entryBytesFor } from "../../src/base/memory-budget.ts";
import { defaultRespLimits } from "../../src/resp/limits.ts";
import { documentBytesMax, matchesMax, pathBytesMax } from "../../src/state/json/limits.ts";
import type { MemoryLimits } from "../../src/state/keyspace/memory-limits.ts";
import { bytes, type Command, mebibyte, times } from "./container.ts";

export interface Request {
  readonly name: string;
  commands(limits: MemoryLimits): readonly Command[];
  /** Shows that the request has reached its limit. */
  readonly reply: RegExp;
  /** True if it leaves a log entry that is hard to replay. */
  readonly isLargeEntry?: true;
}

const { argumentsMax } = defaultRespLimits();

const repeated = (count: number, ...words: Command): Command => times(count, () => words).flat();
const script = (source: string): Command => ["EVAL", source, 1, "k", bytes(mebibyte)];
const push = (size: number): Command => ["RPUSH", "k", ...repeated(4, bytes(size / 4 - 1024))];
const jsonString = (length: number): string => `"${"x".repeat(length - 2)}"`;
const longPath = `$${"[0]".repeat(Math.floor(pathBytesMax / 3))}`;
const aggregation = (steps: Command): Command[] => [
  ["FT.AGGREGATE", "queried", "*", "TIMEOUT", 0, ...steps],
];

/** The data that the requests read. */
export const fixtures: readonly Command[] = [
  ["SET", "mebibyte", bytes(mebibyte)],
  ["FT.CREATE", "queried", "PREFIX", 1, "q:", "SCHEMA", "t", "TEXT", "g", "TAG"],
  ...times(2000, (n) => ["HSET", `q:${n}`, "t", "x", "g", `${n}`.padEnd(250, "x")]),
];

export const requests: readonly Request[] = [
  {
    name: "the largest value",
    commands: ({ valueBytesMax }) => [
      ["SET", "k", bytes(valueBytesMax)],
      ["GET", "k"],
    ],
    reply: /^.OK .\d{7,8} x/,
  },
  {
    name: "the longest string",
    commands: ({ requestChangeMax }) => [
      ["SETRANGE", "k", requestChangeMax - 1, "x"],
      ["GETRANGE", "k", mebibyte, -1],
      ["APPEND", "k", "x"],
    ],
    reply: /^:\d+ \$\d{9} .*STRING_TOO_LONG/,
  },
  {
    name: "the longest command",
    commands: ({ temporaryMax }) => [push(temporaryMax)],
    reply: /LOG_ENTRY_SIZE.*send smaller commands/,
  },
  {
    name: "the largest log entry",
    isLargeEntry: true,
    commands: ({ valueBytesMax }) => [push(entryBytesFor(valueBytesMax))],
    reply: /^:4 /,
  },
  {
    name: "the most arguments",
    commands: ({ scale }) => [["SADD", "k", ...times(argumentsMax * scale - 2, (n) => n % 1000)]],
    reply: /^:1000 /,
  },
  {
    name: "the largest transaction",
    isLargeEntry: true,
    commands: ({ temporaryMax }) => [
      ["MULTI"],
      ...times(Math.floor(temporaryMax / mebibyte / 2) - 1, () => ["RPUSH", "k", bytes(mebibyte)]),
      ["EXEC"],
    ],
    reply: /:94 :95 /,
  },
  {
    name: "the largest reply",
    commands: ({ valueBytesMax }) =>
      [-1, 1].map((n) => ["MGET", ...repeated((5 * valueBytesMax) / mebibyte + 8 * n, "mebibyte")]),
    reply: /^\*\d+ .*_TOO_LARGE/,
  },
  {
    name: "the most random elements",
    commands: ({ scale }) => [
      ["HSET", "k", "f", bytes(150)],
      ["HRANDFIELD", "k", -(2 ** 20) * scale, "WITHVALUES"],
    ],
    reply: /\*2097152 /,
  },
  {
    name: "the most temporary memory",
    commands: () =>
      [7000, 11_000].flatMap((size) => [
        ["SET", "k", bytes(size)],
        ["LCS", "k", "k", "IDX"],
      ]),
    reply: /:7000 .*REQUEST_TOO_LARGE/,
  },
  {
    name: "the heap of a script",
    commands: () => [script("local t = {} for n = 1, 999 do t[n] = ARGV[1] .. n end")],
    reply: /not enough memory/,
  },
  {
    name: "the changes of a script",
    commands: () => [script("for n = 1, 999 do redis.call('RPUSH', KEYS[1], ARGV[1]) end")],
    reply: /CHANGES_TOO_MUCH/,
  },
  {
    name: "the reply of a script",
    commands: ({ scriptReplyMax }) => [
      script(
        `local t = {} for n = 2, ${scriptReplyMax / mebibyte} do t[n - 1] = ARGV[1] end return t`,
      ),
    ],
    reply: /^\*95 /,
  },
  {
    name: "the largest JSON document",
    commands: ({ scale }) => [
      ["JSON.SET", "k", "$", JSON.stringify(times(64, () => 0))],
      ["JSON.SET", "k", "$[*]", jsonString((documentBytesMax * scale) / 64 - 2)],
      ["JSON.GET", "k", "$"],
      ["JSON.ARRAPPEND", "k", "$", jsonString(100)],
    ],
    reply: /^.OK .OK \$\d{8} .*JSON_TOO_LARGE/,
  },
  {
    name: "the most JSON matches",
    commands: ({ scale }) => [
      ["JSON.SET", "k", "$", JSON.stringify(times(matchesMax * scale + 1, () => 0))],
      ["JSON.NUMINCRBY", "k", "$[1:]", 1],
      ["JSON.GET", "k", "$[*]"],
    ],
    reply: /\[1,1,.*JSON_TOO_MANY_MATCHES/,
  },
  {
    name: "the longest JSON paths",
    commands: () => [
      ["JSON.SET", "k", "$", "{}"],
      ["JSON.GET", "k", ...repeated(500, longPath)],
    ],
    reply: /":\[\]\}/,
  },
  {
    name: "the most JSON paths",
    commands: ({ scale }) => [
      ["JSON.SET", "k", "$", "1"],
      ["JSON.GET", "k", ...times(argumentsMax * scale - 2, (n) => n)],
    ],
    reply: /does not exist/,
  },
  {
    name: "the longest query",
    commands: () =>
      [50_000, mebibyte].map((words) => ["FT.SEARCH", "queried", "y ".repeat(words), "DIALECT", 2]),
    reply: /^\*1 :0 .*SEARCH_TOO_COMPLEX/,
  },
  {
    name: "the longest pipeline",
    commands: () =>
      [28, 2000].flatMap((terms) =>
        aggregation(["LIMIT", 0, 1, ...repeated(1023, "FILTER", `${"1*".repeat(terms)}1`)]),
      ),
    reply: /^\*2 .*SEARCH_TOO_COMPLEX/,
  },
  {
    name: "the values of an aggregation",
    commands: () =>
      aggregation(["APPLY", "substr($p, 1, -1)", "AS", "x", "PARAMS", 2, "p", bytes(500_000)]),
    reply: /REQUEST_TOO_LARGE/,
  },
  {
    name: "the columns of an aggregation",
    commands: () =>
      aggregation([
        ...["LOAD", 3072, ...times(1024, (n) => ["g", "AS", `g${n}`]).flat()],
        ...["SORTBY", 1024, ...times(1024, (n) => `@g${n}`)],
      ]),
    reply: /REQUEST_TOO_LARGE/,
  },
  {
    name: "the groups of an aggregation",
    commands: () =>
      aggregation([
        "GROUPBY",
        1,
        "@g",
        ...times(1024, (n) => ["REDUCE", "SUM", 1, "@t", "AS", n]).flat(),
      ]),
    reply: /REQUEST_TOO_LARGE/,
  },
];
