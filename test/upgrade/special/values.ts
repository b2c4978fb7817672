/**
 * Commands for the stored log on long strings, collections with many pages, Bloom filters, time
 * series and JSON documents.
 * @module
 */
import { aggregators } from "../../../src/state/commands/timeseries/bucket.ts";
import { RandomJson } from "../../../src/state/json/testing/random.ts";
import { longStringCommands } from "../../differential/generate/long-strings.ts";
import { Words } from "../../differential/generate/words.ts";
import type { Choices } from "../../differential/random.ts";
import { type Command, fits, lines } from "./session.ts";

export function longStrings(c: Choices): Command[] {
  const fill = "for n = 1, 3 do redis.call('set', '{t}long' .. n, ('abc'):rep(n * 15000)) end";
  const some = () => c.list(50, () => c.of(longStringCommands)(new Words(c)));
  const all = c.list(8, (): Command[] => [["EVAL", fill, 0], ...some()]).flat();
  return all.filter((words) => fits(words, 600));
}

const fillCollections = `for n = 1, 700 do
  local m = n % 100 == 0 and ('m'):rep(900 + n) or 'm' .. n
  redis.call('rpush', 'L', m) redis.call('sadd', 'S', m) redis.call('zadd', 'Z', n % 50, m)
  redis.call('hset', 'H', m, m) redis.call('xadd', 'X', n, 'f', m)
end`;
const roundTrip = "return redis.call('restore', KEYS[2], 0, redis.call('dump', KEYS[1]))";

export const largeCollections: readonly Command[] = [
  ["EVAL", fillCollections, 0],
  ...lines(`XGROUP CREATE X g 0; XREADGROUP GROUP g c COUNT 300 STREAMS X >
    XREADGROUP GROUP g d COUNT 9 CLAIM 0 STREAMS X >; XNACK X g FAIL IDS 2 20 21
    XAUTOCLAIM X g e 0 100; XINFO CONSUMERS X g; XINFO STREAM X FULL; XPENDING X g IDLE 0 - + 9
    XADD X IDMP p m * f v; XADD X IDMPAUTO p * f v; HEXPIRE H 9000 FIELDS 2 m1 m2`),
  ...[..."LSZHX"].flatMap((key) => [
    ["EVAL", roundTrip, 2, key, `${key}2`],
    ["COPY", key, `${key}3`],
  ]),
  ...lines(`LINSERT L BEFORE m350 new; LREM L -1 m9; LPOS L m5 RANK -1; LTRIM L 150 -150
    SORT L ALPHA STORE L4; SPOP S 400; SDIFFSTORE S4 S2 S; SINTER S S2; SSCAN S 0; SRANDMEMBER S 9
    ZREMRANGEBYSCORE Z 5 30; ZUNIONSTORE Z4 3 Z Z2 S; ZRANGESTORE Z5 Z2 9 600 REV; ZPOPMAX Z 90
    HRANDFIELD H -9; HSCAN H 0; HGETALL H2; HPERSIST H FIELDS 1 m1; XTRIM X MAXLEN ~ 550 DELREF
    XTRIM X2 MAXLEN 9 ACKED; XACK X2 g 20; XTRIM X2 MAXLEN 9 ACKED; XTRIM X2 MAXLEN 9
    XREADGROUP GROUP g d CLAIM 0 STREAMS X2 >
    XGROUP DELCONSUMER X g c; XGROUP DESTROY X3 g; UNLINK L3 S3
    GEOADD G 1 1 a 5 5 b; GEOSEARCH G BYPOLYGON 3 0 0 3 0 0 3 WITHDIST; SWAPDB 0 1`),
];

const copyFilter = `local at, piece = 0, ''
repeat
  at, piece = unpack(redis.call('bf.scandump', KEYS[1], at))
  if at > 0 then redis.call('bf.loadchunk', KEYS[2], at, piece) end
until at == 0`;

/** Filters that grow out of the key's record, that have many layers, and that become full. */
export const filters: readonly Command[] = [
  ...lines(
    "BF.RESERVE F 0.001 5 EXPANSION 1; BF.RESERVE N 0.01 9 NONSCALING; BF.RESERVE W 0.1 9999",
  ),
  ...[..."BFNW"].flatMap((key) => [
    ["EVAL", "for n = 1, 900 do redis.pcall('bf.add', KEYS[1], n) end", 1, key],
    ["EVAL", roundTrip, 2, key, `${key}2`],
    ["EVAL", copyFilter, 2, key, `${key}3`],
    ...lines(
      `COPY ${key} ${key}4; BF.MADD ${key}2 1 a b; BF.MEXISTS ${key}3 1 a; BF.DEBUG ${key}4`,
    ),
  ]),
  ["UNLINK", "W4", "B4"],
];

const fillSeries = `for n = 1, 900 do
  local time = n % 9 == 0 and n * 3 or n * 10
  redis.pcall('ts.add', KEYS[1], time, n % 50 == 0 and 'nan' or n / 7, 'on_duplicate', 'sum')
end`;

/** Series with a rule of each aggregator, late samples, deletions, retention and new names. */
export const timeSeries: readonly Command[] = [
  ...lines(`TS.CREATE T LABELS a b; TS.CREATE R RETENTION 2000 UNCOMPRESSED; TS.CREATE R:sum
    TS.CREATERULE R R:sum AGGREGATION sum 700`),
  ...aggregators.flatMap((name) =>
    lines(`TS.CREATE T:${name}; TS.CREATERULE T T:${name} AGGREGATION ${name} 130 7`),
  ),
  ...[..."TR"].flatMap((key) => [
    ["EVAL", fillSeries, 1, key],
    ["EVAL", roundTrip, 2, key, `${key}2`],
    ...lines(`COPY ${key} ${key}3; TS.DEL ${key} 7900 8300; TS.DEL ${key} 8800 +
      TS.MADD ${key} 8000 1 ${key} 9500 2 none 1 1; TS.INCRBY ${key} 3 TIMESTAMP 9500
      TS.DECRBY ${key} 1 TIMESTAMP 9900; TS.ALTER ${key}2 RETENTION 50 LABELS c d; TS.INFO ${key}2
      TS.REVRANGE ${key}3 - + COUNT 9 AGGREGATION twa,std.s 55 EMPTY; RENAME ${key} ${key}4`),
  ]),
  ...lines(`RENAME T:max M; DEL T:min; TS.DELETERULE T4 T:sum; TS.ADD T4 20000 1; TS.INFO T4
    TS.GET M LATEST; TS.RANGE R:sum - + LATEST; MOVE T3 1`),
];

/** Conditions whose operands have no match, one match and several matches, and random commands. */
export function jsonCommands(c: Choices): Command[] {
  const set = ["JSON.SET", "j", "$", '[[],[1],[2],[1,2],[2,3],[1,1],["a",null],[[1],[1]],[1.0],7]'];
  const sides = lines("@[*] 1; 2 @[*]; @..* @[0]; @[*] $[4][*]; @.no $.no; @[0] $[1][0]; @ @");
  const comparisons = ["==", "!=", "<", "<=", ">", ">="].flatMap((operator) =>
    sides.map((pair) => pair.join(operator)),
  );
  const random = new RandomJson(() => c.below(2 ** 30) / 2 ** 30);
  const utf8 = (words: string[]): Command => words.map((word) => Buffer.from(word));
  return [
    ...[...comparisons, "@[*]", "$[*]", "@.no", "@[?(@>0)]", "true"].flatMap((test) => [
      set,
      ["JSON.GET", "j", `$[?(${test})]`],
      ["JSON.DEL", "j", `$[?(${test})]`],
    ]),
    ...lines("JSON.SET j $ [18446744073709551614]; JSON.NUMINCRBY j $[0] 1; JSON.DEL j $[-2]"),
    ...c.list(600, () => utf8(random.command(() => c.of(["j1", "j2"])))),
  ];
}
