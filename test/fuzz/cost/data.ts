/**
 * The data on which the sweep runs a command: for each type, the states in which commands take
 * other paths. Element 1 exists in every collection, so that a command can name it.
 * @module
 */
import type { Group } from "../../../src/state/commands/command.ts";

/** A command as a client sends it. A subcommand has its full name, such as "xgroup|create". */
export type Line = readonly (string | Buffer)[];

/** Stands for the DUMP payload of the data. */
export const dumped = "<payload>";

/** Valid JSON paths of at most this length, with as many steps or conditions as possible. */
export const densePaths = (bytes: number): string[] =>
  [".a", "[0]", "[?@<1]"].map((step) => `$${step.repeat((bytes - 1) / step.length)}`);

/** The names that commands and data have in common. */
export const shortNames = {
  key: "key",
  group: "group",
  consumer: "consumer",
  pid: "producer",
  iid: "message",
  element: "element1",
  value: "1",
};
export type Role = keyof typeof shortNames;
export type Names = Readonly<Record<Role, string | Buffer>>;

interface Shape {
  /** Number of elements, groups or consumers. */
  readonly count: number;
  readonly names: Names;
}

export interface State {
  readonly name: string;
  /** The commands that create the key. */
  build(shape: Shape): Line[];
}

function each<Item>(count: number, make: (n: number) => Item[]): Item[] {
  return Array.from({ length: count }, (_, n) => make(n + 1)).flat();
}

function element({ names }: Shape, n: number): string | Buffer {
  return n === 1 ? names.element : `element${n}`;
}

/** Members have no values, so the value is one more member. */
function members(shape: Shape): Line {
  return [...each(shape.count, (n) => [element(shape, n)]), shape.names.value];
}

function hash(shape: Shape, seconds?: number): Line[] {
  const { count, names } = shape;
  const pairs = each(count, (n) => [element(shape, n), n === 1 ? names.value : "1"]);
  const expiry = seconds === undefined ? [] : ["ex", String(seconds)];
  return [["hsetex", names.key, ...expiry, "fields", String(count), ...pairs]];
}

function sortedSet(shape: Shape, score: (n: number) => number): Line[] {
  const pairs = members(shape).flatMap((member, n) => [String(score(n)), member]);
  return [["zadd", shape.names.key, ...pairs]];
}

function entries({ count, names }: Shape): Line[] {
  return each<Line>(count, (n) => [
    ["xadd", names.key, `${n}-1`, "f", n === 1 ? names.value : "1"],
  ]);
}

function unread(shape: Shape): Line[] {
  const { key, group, pid, iid } = shape.names;
  return [
    ...entries(shape),
    ["xgroup|create", key, group, "0"],
    ["xidmprecord", key, pid, iid, "1-1"],
  ];
}

function pending(shape: Shape, ...options: string[]): Line[] {
  const { key, group, consumer } = shape.names;
  const read = ["xreadgroup", "group", group, consumer, ...options, "streams", key, ">"];
  return [...unread(shape), read];
}

/** A stream with few entries, and many of what `add` creates. */
function crowded(name: string, add: (names: Names, n: string) => Line): State {
  return {
    name,
    build: ({ count, names }) => [
      ...pending({ count: 3, names }),
      ...each(count, (n) => [add(names, String(n))]),
    ],
  };
}

const strings: State[] = [
  { name: "a string", build: ({ names }) => [["set", names.key, names.value]] },
];
const sketches: State[] = [
  { name: "a sketch", build: (shape) => [["pfadd", shape.names.key, ...members(shape)]] },
];
const hashes: State[] = [
  { name: "a hash", build: (shape) => hash(shape) },
  { name: "fields that will expire", build: (shape) => hash(shape, 1000) },
  { name: "expired fields", build: (shape) => hash(shape, 1) },
];
const lists: State[] = [
  { name: "a list", build: (shape) => [["rpush", shape.names.key, ...members(shape)]] },
];
const sets: State[] = [
  { name: "a set", build: (shape) => [["sadd", shape.names.key, ...members(shape)]] },
];
const sortedSets: State[] = [
  { name: "different scores", build: (shape) => sortedSet(shape, (n) => n) },
  { name: "equal scores", build: (shape) => sortedSet(shape, () => 1) },
];
const places: State[] = [
  {
    name: "places",
    build: (shape) => [
      ["geoadd", shape.names.key, ...members(shape).flatMap((one, n) => [`1.${n}`, "1", one])],
    ],
  },
];
const streams: State[] = [
  { name: "unread entries", build: unread },
  { name: "pending entries", build: (shape) => pending(shape) },
  { name: "entries pending with CLAIM", build: (shape) => pending(shape, "claim", "0") },
  {
    name: "deleted pending entries",
    build: (shape) => [...pending(shape, "claim", "0"), ["xtrim", shape.names.key, "maxlen", "0"]],
  },
  crowded("groups", ({ key }, n) => ["xgroup|create", key, n, "$"]),
  crowded("producers", ({ key }, n) => ["xidmprecord", key, n, n, "1-1"]),
];

/** A document with the long value, and with many values of every kind at this depth. */
function document(name: string, depth: number): State {
  const build = ({ count, names }: Shape): Line[] => {
    const items = each(count, (n) => [[n, `${n}`, true, [n], { a: n }][n % 5]]);
    const list = "[".repeat(depth) + JSON.stringify(items) + "]".repeat(depth);
    return [["json.set", names.key, "$", `{"value":"${names.value}","list":${list}}`]];
  };
  return { name, build };
}

const documents = [document("a flat document", 0), document("a deep document", 100)];
function filter(name: string, ...options: string[]): State {
  const build = (shape: Shape): Line[] => [
    ["bf.reserve", shape.names.key, ...options],
    ...members(shape).map((item) => ["bf.add", shape.names.key, item]),
  ];
  return { name, build };
}

const filters = [
  filter("a large filter", "0.01", "1000000"),
  filter("a filter with many layers", "0.01", "2", "expansion", "1"),
  filter("a filter with many probes", "1e-300", "10000"),
];
function series(name: string, rules: (count: number) => number, ...options: string[]): State {
  const build = ({ count, names: { key, element } }: Shape): Line[] => [
    ["ts.create", key, ...options, "labels", "a", "1"],
    ["ts.create", "other"],
    ...(options.length > 0 ? [["ts.createrule", key, "other", "aggregation", "sum", "9"]] : []),
    ...each(rules(count), (n) => [
      ["ts.create", n === 1 ? element : `destination${n}`, "labels", "a", "1"],
      ["ts.createrule", key, n === 1 ? element : `destination${n}`, "aggregation", "twa", "100000"],
    ]),
    ...each(count, (n) => [["ts.add", key, String(n), n % 4 === 0 ? "nan" : String(n / 7)]]),
  ];
  return { name, build };
}

const timeSeries = [
  series("a series with a rule", () => 1),
  series("a series with many rules", (count) => Math.min(count, 100)),
  series("a series beyond its retention", () => 1, "retention", "2"),
];
const absent: State = { name: "no key", build: () => [] };

const byGroup: Partial<Record<Group, State[]>> = {
  string: strings,
  bitmap: strings,
  hyperloglog: [...sketches, ...strings],
  hash: hashes,
  list: lists,
  set: sets,
  "sorted-set": sortedSets,
  geo: places,
  stream: streams,
  json: documents,
  bloom: filters,
  timeseries: timeSeries,
  scripting: [],
  server: strings,
};

/** The states for the commands of a group. A group without a type of its own gets all types. */
export function statesOf(group: Group): readonly State[] {
  const all = [lists[0], strings[0], hashes[1], sets[0], sortedSets[0], streams[1], documents[0]];
  return [...(byGroup[group] ?? [...all, ...filters.slice(0, 2), timeSeries[0]]), absent];
}
