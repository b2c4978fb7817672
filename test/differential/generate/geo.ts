/**
 * Random geo commands. Stored distances have a key that no other command reads, because their last
 * digit may differ from Redis.
 * @module
 */
import type { Maker } from "../generator.ts";
import type { Words } from "./words.ts";

type Parts = (string | Buffer)[];

/**
 * Not a key of other sorted sets: Redis does not specify the order of members at the same position.
 */
const key = (w: Words): Buffer =>
  w.choices.once(20) ? w.keyOf("hash") : Buffer.from(w.choices.of(["g1", "{t}g"]));
const unit = (w: Words): string =>
  w.choices.once(30) ? "cm" : w.choices.of(["m", "km", "KM", "ft", "mi"]);
const number = (w: Words, max: number): string =>
  (w.choices.below(2000 * max) / 1000 - max).toFixed(3);

/** Usually near others, sometimes anywhere or invalid. */
function position(w: Words): Parts {
  if (w.choices.once(40)) return [w.choices.of(["181", "x", "-180", "180"]), "86"];
  if (w.choices.once(5)) return [number(w, 180), number(w, 85)];
  return [number(w, 3), number(w, 3)];
}

function length(w: Words): string {
  if (w.choices.once(30)) return w.choices.of(["-1", "x", "0", "inf"]);
  return String(w.choices.below(10 ** (1 + w.choices.below(7))));
}

const extras = (w: Words): Parts =>
  w.options(
    3,
    () => ["WITHDIST"],
    () => ["withcoord"],
    () => ["WITHHASH"],
  );

const order = (w: Words): Parts =>
  w.options(
    3,
    () => [w.choices.of(["ASC", "desc"])],
    () => ["COUNT", `${w.choices.below(6)}`, ...w.options(4, () => ["ANY"])],
  );

const shape = (w: Words): Parts => [
  ...(w.choices.once(3) ? ["FROMMEMBER", w.element()] : ["fromlonlat", ...position(w)]),
  ...(w.choices.once(2)
    ? ["BYRADIUS", length(w), unit(w)]
    : ["bybox", length(w), length(w), unit(w)]),
];

const stored = (w: Words): Parts =>
  w.choices.once(2) ? ["STORE", key(w)] : ["storedist", "distances"];

export const geoCommands: readonly Maker[] = [
  (w) => [
    "geoadd",
    key(w),
    ...w.options(
      6,
      () => ["NX"],
      () => ["xx"],
      () => ["CH"],
    ),
    ...position(w),
    w.element(),
  ],
  (w) => [
    "geoadd",
    key(w),
    ...w.choices.list(1 + w.choices.below(4), () => [...position(w), w.element()]).flat(),
  ],
  (w) => ["geopos", key(w), w.element(), w.element()],
  (w) => ["geohash", key(w), w.element(), w.element()],
  (w) => ["geodist", key(w), w.element(), w.element(), ...w.options(2, () => [unit(w)])],
  (w) => ["geosearch", key(w), ...shape(w), ...order(w), ...extras(w)],
  (w) => ["geosearch", key(w), ...shape(w), ...order(w), ...extras(w)],
  (w) => ["geosearchstore", key(w), key(w), ...shape(w), ...order(w)],
  (w) => ["geosearchstore", "distances", key(w), ...shape(w), ...order(w), "STOREDIST"],
  (w) => ["georadius", key(w), ...position(w), length(w), unit(w), ...order(w), ...extras(w)],
  (w) => ["georadius", key(w), ...position(w), length(w), unit(w), ...order(w), ...stored(w)],
  (w) => ["georadius_ro", key(w), ...position(w), length(w), unit(w), ...order(w), ...extras(w)],
  (w) => ["georadiusbymember", key(w), w.element(), length(w), unit(w), ...order(w), ...extras(w)],
  (w) => ["georadiusbymember", key(w), w.element(), length(w), unit(w), ...order(w), ...stored(w)],
  (w) => ["georadiusbymember_ro", key(w), w.element(), length(w), unit(w), ...order(w)],
];
