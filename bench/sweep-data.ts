/**
 * The data of the sweep, in two sizes. Each kind is stored in a key of the same name, except for
 * `keys` and `documents`, which are whole databases. A final 2, as in `set2`, gives other data that
 * shares half of the elements.
 * @module
 */
import { chooser } from "../src/platform/testing/chooser.ts";
import { documentSource } from "./documents.ts";
import { type Words, wordsOf } from "./raw-client.ts";

export interface Size {
  readonly name: string;
  readonly elements: number;
  readonly bytes: number;
  /** The number of idle connections, for a case whose data includes `clients`. */
  readonly clients: number;
}

export const sizes: readonly Size[] = [
  { name: "small", elements: 10, bytes: 100, clients: 10 },
  { name: "large", elements: 100_000, bytes: 1_000_000, clients: 1000 },
];

/** Element number k, of 16 bytes. */
export const element = (k: number): string => `element:${String(k).padStart(8, "0")}`;

function randomBytes(seed: number, length: number): Buffer {
  const random = chooser(seed);
  return Buffer.alloc(length).map(() => random() * 256) as Buffer;
}

/** A text that does not compress well. */
export const textOf = ({ bytes }: Size): string => randomBytes(0, bytes / 2).toString("hex");

/** Hashes named `doc:k`, and an index of them. The `search` benchmark covers vectors. */
function documents(count: number): Words[] {
  const next = documentSource();
  const schema = "text TEXT tenant TAG SORTABLE kind TAG price NUMERIC SORTABLE";
  const hashes = Array.from({ length: count }, (_, k): Words => {
    const { vector: _vector, ...fields } = next();
    return ["HSET", `doc:${k}`, ...Object.entries(fields).flat()];
  });
  return [wordsOf(`FT.CREATE index PREFIX 1 doc: SCHEMA ${schema}`), ...hashes];
}

/** A document with one item for every 50 bytes. */
function jsonOf({ bytes }: Size): string {
  const item = (id: number) => ({ id, name: element(id), size: 100 + (id % 900) });
  return JSON.stringify({ items: Array.from({ length: bytes / 50 }, (_, k) => item(k)), count: 0 });
}

/** The commands that create the data of this name. */
export function commandsToBuild(key: string, size: Size): Words[] {
  const n = size.elements;
  const first = key.endsWith("2") ? n / 2 : 0;
  const numbers = Array.from({ length: n }, (_, k) => first + k);
  const batch = Math.min(n, 1000);
  const batches = (head: Words, each: (k: number) => Words): Words[] =>
    Array.from({ length: n / batch }, (_, at) => [
      ...head,
      ...numbers.slice(at * batch, (at + 1) * batch).flatMap(each),
    ]);
  const random = chooser(1);
  const near = (middle: number) => (middle + (2 * random() - 1) * 0.002 * Math.sqrt(n)).toFixed(6);
  const entries = () => numbers.map((k) => ["XADD", key, `${k + 1}-0`, "job", element(k)]);
  const kinds: Record<string, () => Words[]> = {
    keys: () => batches(["MSET"], (k) => [`key:${k}`, (k * 7919) % n]),
    documents: () => documents(n),
    string: () => [["SET", key, textOf(size)]],
    bits: () => [["SET", key, randomBytes(first + 1, size.bytes)]],
    hll: () => batches(["PFADD", key], (k) => [element(k)]),
    hash: () => batches(["HSET", key], (k) => [element(k), k]),
    timed: () => batches(["HSETEX", key, "EX", 86_400, "FIELDS", batch], (k) => [element(k), k]),
    list: () => batches(["RPUSH", key], (k) => [element(k)]),
    numbers: () => batches(["RPUSH", key], (k) => [(k * 7919) % n]),
    set: () => batches(["SADD", key], (k) => [element(k)]),
    zset: () => batches(["ZADD", key], (k) => [k, element(k)]),
    geo: () => batches(["GEOADD", key], (k) => [near(10), near(50), element(k)]),
    // The group has nothing left to read.
    stream: () => [...entries(), ["XGROUP", "CREATE", key, "group", "$"]],
    // The consumer has acknowledged nothing.
    pending: () => [
      ...entries(),
      ["XGROUP", "CREATE", key, "group", 0],
      ["XREADGROUP", "GROUP", "group", "ada", "STREAMS", key, ">"],
    ],
    json: () => [["JSON.SET", key, "$", jsonOf(size)]],
    filter: () => [
      ["BF.RESERVE", key, 0.01, Math.max(100, n)],
      ...batches(["BF.MADD", key], (k) => [element(k)]),
    ],
  };
  const build = kinds[key.replace(/2$/, "")];
  if (build === undefined) throw new Error(`there is no data named ${key}`);
  return build();
}
