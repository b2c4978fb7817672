/**
 * Random commands on keys and on whole databases. SCAN reads everything in one page, because the
 * servers divide pages differently.
 * @module
 */
import { stringPayload } from "../../../src/state/commands/rdb/payload.ts";
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

const keyList = (w: Words): Buffer[] => w.choices.list(1 + w.choices.below(3), () => w.key());

const condition = (w: Words): (string | Buffer)[] =>
  w.options(
    5,
    () => ["NX"],
    () => ["xx"],
    () => ["GT"],
    () => ["lt"],
    () => ["zz"],
  );

const database = (w: Words): string =>
  w.choices.once(8) ? w.choices.of(["16", "-1", "x", "99999999999"]) : `${w.choices.below(3)}`;

const copy: Maker = (w) => [
  "copy",
  ...w.keyPair(),
  ...w.options(
    3,
    () => ["REPLACE"],
    () => ["db", database(w)],
  ),
];

const scan: Maker = (w) => [
  "scan",
  w.choices.once(12) ? w.choices.of(["x", "", "18446744073709551616", " 0", "1x"]) : "0",
  "COUNT",
  w.choices.once(12) ? w.choices.of(["0", "-1", "x"]) : "100000",
  ...w.options(
    3,
    () => ["MATCH", w.pattern()],
    () => ["type", w.choices.of(["string", "STRING", "list", "set", "hash", "ZSET", "none"])],
  ),
];

const object: Maker = (w) => [
  "object",
  w.choices.of(["encoding", "ENCODING", "refcount", "idletime", "freq", "help", "nothing"]),
  ...(w.choices.once(12) ? [] : [w.key()]),
];

const restore: Maker = (w) => {
  const isAbsolute = w.choices.once(6);
  const time = isAbsolute ? w.unixMilliseconds() : w.choices.once(4) ? w.milliseconds() : "0";
  return [
    w.choices.once(5) ? "restore-asking" : "restore",
    w.key(),
    time,
    w.choices.once(8) ? w.value() : stringPayload(w.value()),
    ...(isAbsolute ? ["ABSTTL"] : []),
    ...restoreOptions(w),
  ];
};

const restoreOptions = (w: Words): (string | Buffer)[] =>
  w.options(
    2,
    () => ["REPLACE"],
    () => (w.choices.once(5) ? ["idletime", w.integer()] : []),
    () => (w.choices.once(5) ? ["FREQ", w.integer()] : []),
  );

export const keyCommands: readonly Maker[] = [
  (w) => ["del", ...keyList(w)],
  (w) => ["unlink", w.key()],
  (w) => ["exists", ...keyList(w)],
  (w) => ["touch", ...keyList(w)],
  (w) => ["type", w.key()],
  (w) => ["rename", ...w.keyPair()],
  (w) => ["renamenx", ...w.keyPair()],
  copy,
  (w) => ["move", w.key(), database(w)],
  () => ["randomkey"],
  (w) => ["keys", w.pattern()],
  scan,
  () => ["dbsize"],
  (w) => ["expire", w.key(), w.seconds(), ...condition(w)],
  (w) => ["pexpire", w.key(), w.milliseconds(), ...condition(w)],
  (w) => ["expireat", w.key(), w.unixSeconds(), ...condition(w)],
  (w) => ["pexpireat", w.key(), w.unixMilliseconds(), ...condition(w)],
  (w) => ["ttl", w.key()],
  (w) => ["pttl", w.key()],
  (w) => ["expiretime", w.key()],
  (w) => ["pexpiretime", w.key()],
  (w) => ["persist", w.key()],
  object,
  object,
  (w) => ["object", "encoding", w.key()],
  (w) => ["dump", w.choices.once(2) ? w.stringKey() : w.key()],
  restore,
  (w) => ["swapdb", database(w), database(w)],
  (w) =>
    w.choices.once(8)
      ? [
          "flushdb",
          ...w.options(
            3,
            () => [w.choices.of(["async", "SYNC"])],
            () => ["no"],
          ),
        ]
      : ["dbsize"],
  (w) =>
    w.choices.once(12)
      ? ["flushall", ...w.options(2, () => [w.choices.of(["SYNC", "async"])])]
      : ["dbsize"],
];
