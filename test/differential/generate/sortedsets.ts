/**
 * Random sorted set commands. ZSCAN reads everything in one page, because the servers divide pages
 * differently. Lexicographic ranges use separate keys, in which all scores are equal.
 * @module
 */
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

type Parts = (string | Buffer)[];

const key = (w: Words): Buffer => w.keyOf("zset");
const evenKey = (w: Words): string => w.choices.of(["even", "{t}even"]);
const members = (w: Words): Buffer[] => w.choices.list(1 + w.choices.below(3), () => w.element());

function score(w: Words): string {
  if (w.choices.once(8)) return w.float();
  return String(w.choices.once(3) ? w.choices.below(100) / 10 - 5 : w.choices.below(8));
}

const scored = (w: Words): Parts =>
  w.choices.list(1 + w.choices.below(3), () => [score(w), w.element()]).flat();

const zadd: Maker = (w) => [
  "zadd",
  key(w),
  ...w.options(
    5,
    () => ["NX"],
    () => ["xx"],
    () => ["GT"],
    () => ["lt"],
    () => ["CH"],
    () => (w.choices.once(3) ? ["incr"] : []),
  ),
  ...(w.choices.once(2) ? scored(w) : [score(w), w.element()]),
];

function scoreEnd(w: Words): string {
  if (w.choices.once(8)) return w.choices.of(["-inf", "+inf", "(inf", "(-inf", "x", "", "(", " 1"]);
  return `${w.choices.once(3) ? "(" : ""}${score(w)}`;
}

function memberEnd(w: Words): string {
  if (w.choices.once(3)) return w.choices.of(["-", "+", "-", "+", "x", "", "[", "("]);
  return `${w.choices.of(["[", "("])}${w.element().toString("latin1")}`;
}

const limit = (w: Words): Parts =>
  w.options(3, () => [
    "LIMIT",
    w.choices.once(12) ? w.integer() : `${w.choices.below(4)}`,
    `${w.choices.below(8) - 2}`,
  ]);
const scores = (w: Words): Parts => w.options(2, () => ["WithScores"]);
const reversed = (w: Words): Parts => w.options(2, () => ["REV"]);

const zrange: Maker = (w) => [
  "zrange",
  ...w.choices.of([
    () => [key(w), w.position(), w.position(), ...reversed(w)],
    () => [key(w), scoreEnd(w), scoreEnd(w), "BYSCORE", ...limit(w), ...reversed(w)],
    () => [evenKey(w), memberEnd(w), memberEnd(w), ...reversed(w), "bylex", ...limit(w)],
  ])(),
  ...scores(w),
];

const zrangestore: Maker = (w) => [
  "zrangestore",
  key(w),
  ...w.choices.of([
    () => [key(w), w.position(), w.position(), ...reversed(w)],
    () => [key(w), scoreEnd(w), scoreEnd(w), ...reversed(w), "byscore", ...limit(w)],
    () => [evenKey(w), memberEnd(w), memberEnd(w), "BYLEX", ...limit(w)],
  ])(),
];

/** The number of keys and the keys, which may be sets, too. */
function inputs(w: Words): Parts {
  const keys = w.choices.list(1 + w.choices.below(3), () =>
    w.choices.once(5) ? w.keyOf("set") : key(w),
  );
  const count = w.choices.once(20) ? w.choices.of(["0", "-1", "x", "5"]) : `${keys.length}`;
  const weights = (): Parts => ["WEIGHTS", ...keys.map(() => score(w))];
  return [
    count,
    ...keys,
    ...w.options(3, weights, () => [
      "aggregate",
      w.choices.of(["SUM", "min", "MAX", "count", "zz"]),
    ]),
  ];
}

const plainInputs = (w: Words): Parts => {
  const keys = w.choices.list(1 + w.choices.below(3), () => key(w));
  return [`${keys.length}`, ...keys];
};

const popCount = (w: Words): Parts =>
  w.options(2, () => [w.choices.once(10) ? w.integer() : `${w.choices.below(4)}`]);

const zscan: Maker = (w) => [
  "zscan",
  key(w),
  w.choices.once(12) ? w.choices.of(["x", "", "18446744073709551616", " 0"]) : "0",
  "COUNT",
  w.choices.once(12) ? w.choices.of(["0", "-1", "x"]) : "100000",
  ...w.options(3, () => ["match", w.pattern()]),
];

const zrandmember: Maker = (w) => [
  "zrandmember",
  key(w),
  ...w.options(2, () => [`${w.choices.below(30) - 15}`, ...scores(w)]),
];

export const sortedSetCommands: readonly Maker[] = [
  zadd,
  zadd,
  zadd,
  (w) => ["zadd", key(w), ...scored(w)],
  (w) => ["zadd", evenKey(w), "0", w.element(), "0", w.element()],
  (w) => ["zadd", evenKey(w), "0", w.element(), "0", w.element()],
  (w) => ["zincrby", key(w), score(w), w.element()],
  (w) => ["zrem", key(w), ...members(w)],
  (w) => ["zcard", key(w)],
  (w) => ["zscore", key(w), w.element()],
  (w) => ["zmscore", key(w), ...members(w)],
  (w) => ["zrank", key(w), w.element(), ...w.options(2, () => ["WITHSCORE"])],
  (w) => ["zrevrank", key(w), w.element(), ...w.options(2, () => ["withscore"])],
  (w) => ["zcount", key(w), scoreEnd(w), scoreEnd(w)],
  (w) => ["zlexcount", evenKey(w), memberEnd(w), memberEnd(w)],
  zrange,
  zrange,
  zrangestore,
  (w) => ["zrevrange", key(w), w.position(), w.position(), ...scores(w)],
  (w) => ["zrangebyscore", key(w), scoreEnd(w), scoreEnd(w), ...limit(w), ...scores(w)],
  (w) => ["zrevrangebyscore", key(w), scoreEnd(w), scoreEnd(w), ...scores(w), ...limit(w)],
  (w) => ["zrangebylex", evenKey(w), memberEnd(w), memberEnd(w), ...limit(w)],
  (w) => ["zrevrangebylex", evenKey(w), memberEnd(w), memberEnd(w), ...limit(w)],
  (w) => ["zremrangebyrank", key(w), w.position(), w.position()],
  (w) => ["zremrangebyscore", key(w), scoreEnd(w), scoreEnd(w)],
  (w) => ["zremrangebylex", evenKey(w), memberEnd(w), memberEnd(w)],
  (w) => ["zpopmin", key(w), ...popCount(w)],
  (w) => ["zpopmax", key(w), ...popCount(w)],
  (w) => [
    "zmpop",
    ...plainInputs(w),
    w.choices.of(["MIN", "max"]),
    ...w.options(2, () => ["COUNT", ...popCount(w)]),
  ],
  zrandmember,
  (w) => ["zunion", ...inputs(w), ...scores(w)],
  (w) => ["zinter", ...inputs(w), ...scores(w)],
  (w) => ["zdiff", ...plainInputs(w), ...scores(w)],
  (w) => [
    "zintercard",
    ...plainInputs(w),
    ...w.options(2, () => ["limit", `${w.choices.below(5) - 1}`]),
  ],
  (w) => ["zunionstore", key(w), ...inputs(w)],
  (w) => ["zinterstore", key(w), ...inputs(w)],
  (w) => ["zdiffstore", key(w), ...plainInputs(w)],
  zscan,
];
