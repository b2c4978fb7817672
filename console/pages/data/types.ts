/**
 * The key types, with the commands that read and change their elements. A change expects what its
 * row or its dialog has shown, so that it never overwrites another client's change.
 * @module
 */
import { drawRequestId } from "../../api/client.ts";
import { bytes, count, duration } from "../../ui/format.ts";
import { bloom } from "./bloom.tsx";
import type { Bytes } from "./bytes.ts";
import {
  type Collection,
  editableIf,
  ifWhole,
  type KeyType,
  limitsOf,
  longest,
  neighborsOf,
  opening,
  type PageRequest,
  type Row,
  requireSame,
  scanPage,
  searchCallsMax,
  searchCountOf,
} from "./collection.ts";
import { matcherOf } from "./filter.ts";
import { type Action, type Form, type Input, removal, secondsOf, timeToLive } from "./forms.tsx";
import { json } from "./json.tsx";
import {
  type Change,
  checked,
  type Expectation,
  hasType,
  isCut,
  nil,
  pairsOf,
  type Redis,
  type Reply,
  type Words,
} from "./redis.ts";
import { series } from "./series.tsx";
import { stream } from "./stream.ts";

const value: Input = { label: "Value", kind: "value" };
const field: Input = { label: "Field", kind: "line" };
const member: Input = { label: "Member", kind: "value" };
const score: Input = { label: "Score", kind: "line", initial: "0" };
/** Maximum length of the values that are loaded for a page of a hash. */
const previewBytesMax = 256 * 1024;

function adding(noun: string, needs: string[], inputs: Input[], change: Form["change"]): Action {
  const title = `Add ${noun}`;
  return { title, needs, form: () => ({ title, verb: "Add", inputs, change }) };
}

function setField(key: Bytes, name: Bytes, text: Bytes, ttl: Bytes): Words[] {
  const seconds = secondsOf(ttl);
  if (seconds === null) return [["HSET", key, name, text]];
  return [["HSETEX", key, "EX", seconds, "FIELDS", 1, name, text]];
}

/** The TTL in milliseconds, -1 if there is none, or NaN if the user is not allowed to see it. */
async function fieldTimes(redis: Redis, key: Bytes, names: readonly Reply[]): Promise<number[]> {
  const replies = await redis.all(names.map(({ text }) => ["HPTTL", key, "FIELDS", 1, text]));
  return replies.map(({ items }) => Number(items[0]?.text));
}

/** HSET removes the TTL of a field, so it is used only if the field is known to have none. */
async function fieldForm(redis: Redis, key: Bytes, name: Reply): Promise<Form> {
  const read = ["HGET", key, name.text];
  const timeRead = [
    redis.permits("HPEXPIRETIME") ? "HPEXPIRETIME" : "HPTTL",
    key,
    "FIELDS",
    1,
    name.text,
  ];
  const [[old, end], [ttl]] = await Promise.all([
    redis.all([read, timeRead], longest),
    fieldTimes(redis, key, [name]),
  ]);
  const lifetime = timeToLive(ttl >= 0 ? ttl : -1);
  // The reply of HPTTL changes all the time, unless there is no TTL.
  const isEndKnown = end.kind === "array" && (timeRead[0] !== "HPTTL" || ttl === -1);
  const change = ([, text, seconds = ""]: readonly Bytes[]): Change => {
    const expect: Expectation[] = [{ read, reply: old }];
    if (isEndKnown) expect.push({ read: timeRead, reply: end });
    if (ttl !== -1 && seconds === lifetime.initial)
      return { commands: [["HSETEX", key, "KEEPTTL", "FIELDS", 1, name.text, text]], expect };
    return { commands: setField(key, name.text, text, seconds), expect };
  };
  const inputs = [
    { ...field, initial: name.text, readOnly: true },
    { ...value, initial: checked(old).text },
    ...(Number.isNaN(ttl) ? [] : [lifetime]),
  ];
  return editableIf(
    redis,
    [ttl === -1 ? "HSET" : "HSETEX"],
    { title: "Hash field", inputs, change },
    old,
  );
}

const expiryOf = (ms: number): string =>
  Number.isNaN(ms) ? "unknown" : ms < 0 ? "–" : duration(ms);

async function hashPage(redis: Redis, key: Bytes, request: PageRequest) {
  const { items: names, next } = await scanPage(redis, ["HSCAN", key], request, ["NOVALUES"]);
  const [lengths, times] = await Promise.all([
    redis.all(names.map(({ text }) => ["HSTRLEN", key, text])),
    fieldTimes(redis, key, names),
  ]);
  const isLong = (n: number) => Number(lengths[n].text) > previewBytesMax;
  const reads = names.map(({ text }, n) => [isLong(n) ? "HSTRLEN" : "HGET", key, text]);
  const values = await redis.all(reads, { previewBytes: 256 });
  const rows = names.map((name, n): Row => {
    const remove = removal("field", name.text, ["HDEL", "HGET"], () => ({
      commands: [["HDEL", key, name.text]],
      expect: [{ read: reads[n], reply: values[n] }],
    }));
    const open = opening(() => fieldForm(redis, key, name));
    const cells = [name, isLong(n) ? bytes(Number(values[n].text)) : values[n], expiryOf(times[n])];
    return { id: `${n} ${name.text}`, cells, actions: ifWhole(name, open, remove) };
  });
  // A field may have been deleted since the scan.
  return { rows: rows.filter((_, n) => isCut(names[n]) || values[n].kind !== "nil"), next };
}

const hashFields = (redis: Redis, key: Bytes): Collection => ({
  title: "Fields",
  columns: ["Field", "Value", "Expires in#"],
  search: "Search fields",
  findsNames: true,
  page: (request) => hashPage(redis, key, request),
  add: adding("field", ["HSET", "HEXISTS"], [field, value, timeToLive()], ([name, text, ttl]) => ({
    commands: setField(key, name, text, ttl),
    expect: [
      hasType(key, "hash"),
      { read: ["HEXISTS", key, name], reply: "0", otherwise: "The hash already has this field" },
    ],
  })),
});

interface Element {
  readonly index: number;
  readonly shown: Reply;
}

/** The neighbors must be unchanged too, because an equal element may have moved to this index. */
function elementActions(redis: Redis, key: Bytes, own: Element, neighbors: Element[]): Action[] {
  const { index, shown } = own;
  const read = ["LINDEX", key, index];
  const expect = [own, ...neighbors].map((one) => ({
    read: ["LINDEX", key, one.index],
    reply: one.shown,
  }));
  const open = opening(async () => {
    const old = await redis.one(read, longest);
    requireSame(shown, old);
    const change = ([text]: readonly Bytes[]): Change => {
      return { commands: [["LSET", key, index, text]], expect };
    };
    const inputs = [{ ...value, initial: old.text }];
    return editableIf(redis, ["LSET"], { title: `Element ${count(index)}`, inputs, change }, old);
  });
  // No command deletes by index, so the element is first set to a unique value.
  const remove = (): Change => {
    const mark = `deleted ${drawRequestId()}`;
    const replace = ["LSET", key, index, mark];
    return { commands: [replace, ["LREM", key, 1, mark]], expect };
  };
  const needs = ["LSET", "LREM", "LINDEX"];
  return [open, removal("the element with this index", String(index), needs, remove)];
}

const ends: Input = { label: "Place", kind: ["At the end", "At the head"], initial: "At the end" };

const listElements = (redis: Redis, key: Bytes): Collection => ({
  title: "Elements",
  columns: ["Index#", "Value"],
  search: "Go to index",
  async page(request) {
    const length = Number((await redis.one(["LLEN", key])).text);
    const asked = Number(request.from ?? request.search.text);
    if (!Number.isSafeInteger(asked)) throw new Error("The index must be an integer, such as -10");
    const first = asked < 0 ? Math.max(0, length + asked) : asked;
    const end = first + request.size;
    const { items } = await redis.one(["LRANGE", key, first, end - 1], limitsOf(request));
    const elements = items.map((shown, n) => ({ index: first + n, shown }));
    const rows = items.map((item, n): Row => {
      const actions = elementActions(redis, key, elements[n], neighborsOf(elements, n));
      return { id: String(first + n), cells: [count(first + n), item], actions };
    });
    return { rows, next: end < length ? String(end) : null };
  },
  add: adding("element", ["RPUSH"], [value, ends], ([text, end]) => ({
    commands: [[end === ends.initial ? "RPUSH" : "LPUSH", key, text]],
    expect: [hasType(key, "list")],
  })),
});

const taken = "The set already has this member";

const membership = (key: Bytes, name: Bytes, isMember: boolean): Expectation => ({
  read: ["SISMEMBER", key, name],
  reply: isMember ? "1" : "0",
  otherwise: isMember ? "The member no longer exists" : taken,
});

function memberRow(redis: Redis, key: Bytes, old: Reply, n: number): Row {
  const remove = { commands: [["SREM", key, old.text]], expect: [membership(key, old.text, true)] };
  const change = ([text]: readonly Bytes[]): Change => {
    if (text === old.text) return { ...remove, commands: [["SADD", key, text]] };
    const expect = [...remove.expect, membership(key, text, false)];
    return { commands: [["SADD", key, text], ...remove.commands], expect };
  };
  const form = { title: "Member", inputs: [{ ...member, initial: old.text }], change };
  const actions = [
    opening(() => editableIf(redis, ["SADD", "SREM", "SISMEMBER"], form, old)),
    ...ifWhole(
      old,
      removal("member", old.text, ["SREM", "SISMEMBER"], () => remove),
    ),
  ];
  return { id: `${n} ${old.text}`, cells: [old], actions };
}

const setMembers = (redis: Redis, key: Bytes): Collection => ({
  title: "Members",
  columns: ["Member"],
  search: "Search members",
  findsNames: true,
  async page(request) {
    const { items, next } = await scanPage(redis, ["SSCAN", key], request);
    return { rows: items.map((item, n) => memberRow(redis, key, item, n)), next };
  },
  add: adding("member", ["SADD", "SISMEMBER"], [member], ([text]) => ({
    commands: [["SADD", key, text]],
    expect: [hasType(key, "set"), membership(key, text, false)],
  })),
});

function scoredRow(redis: Redis, key: Bytes, [name, old]: [Reply, Reply], n: number): Row {
  const read = ["ZSCORE", key, name.text];
  const open = opening(async () => {
    const now = isCut(name) ? old : await redis.one(read);
    const change = ([, next]: readonly Bytes[]): Change => {
      return { commands: [["ZADD", key, next.trim(), name.text]], expect: [{ read, reply: now }] };
    };
    const named = { ...member, initial: name.text, readOnly: true };
    const inputs = [named, { ...score, initial: now.text }];
    return editableIf(redis, ["ZADD"], { title: "Member", inputs, change }, name, now);
  });
  const remove = removal("member", name.text, ["ZREM", "ZSCORE"], () => ({
    commands: [["ZREM", key, name.text]],
    expect: [{ read, reply: old }],
  }));
  return { id: `${n} ${name.text}`, cells: [name, old], actions: [open, ...ifWhole(name, remove)] };
}

/** ZSCAN has no order, so a search reads the members by rank too, and compares them here. */
async function rankedPage(redis: Redis, key: Bytes, request: PageRequest) {
  const { search, size, isReversed } = request;
  const { fits } = matcherOf(search, "anywhere");
  const order = isReversed ? ["REV"] : [];
  const [countMax, limits] =
    search.text === "" ? [size + 1, limitsOf(request)] : [searchCountOf(request), longest];
  const pairs: [Reply, Reply][] = [];
  let rank = Number(request.from ?? 0);
  const wordsFor = (n: number) => ["ZRANGE", key, rank, rank + n - 1, ...order, "WITHSCORES"];
  for (let calls = 0; calls < searchCallsMax; calls++) {
    const { items } = await redis.page(wordsFor, countMax, limits);
    if (items.length === 0) return { pairs, next: null };
    for (const pair of pairsOf(items)) {
      if (fits(pair[0].text)) {
        if (pairs.length === size) return { pairs, next: String(rank) };
        pairs.push(pair);
      }
      rank++;
    }
  }
  return { pairs, next: String(rank) };
}

const scoredMembers = (redis: Redis, key: Bytes): Collection => ({
  title: "Members",
  columns: ["Member", "Score#"],
  search: "Search members",
  findsNames: true,
  orders: ["Lowest first", "Highest first"],
  async page(request) {
    const { pairs, next } = await rankedPage(redis, key, request);
    return { rows: pairs.map((pair, n) => scoredRow(redis, key, pair, n)), next };
  },
  add: adding("member", ["ZADD", "ZSCORE"], [member, score], ([name, points]) => ({
    commands: [["ZADD", key, points.trim(), name]],
    expect: [hasType(key, "zset"), { read: ["ZSCORE", key, name], reply: nil, otherwise: taken }],
  })),
});

/** Keyed by the reply to TYPE. */
export const keyTypes: Readonly<Record<string, KeyType | undefined>> = {
  string: {
    title: "String",
    creator: "SET",
    length: ["STRLEN", "byte"],
    inputs: [value],
    create: (key, [text]) => [["SET", key, text]],
    collections: () => [],
  },
  hash: {
    title: "Hash",
    creator: "HSET",
    length: ["HLEN", "field"],
    inputs: [field, value],
    create: (key, [name, text]) => [["HSET", key, name, text]],
    collections: (redis, key) => [hashFields(redis, key)],
  },
  list: {
    title: "List",
    creator: "RPUSH",
    length: ["LLEN", "element"],
    inputs: [value],
    create: (key, [text]) => [["RPUSH", key, text]],
    collections: (redis, key) => [listElements(redis, key)],
  },
  set: {
    title: "Set",
    creator: "SADD",
    length: ["SCARD", "member"],
    inputs: [member],
    create: (key, [text]) => [["SADD", key, text]],
    collections: (redis, key) => [setMembers(redis, key)],
  },
  zset: {
    title: "Sorted set",
    creator: "ZADD",
    length: ["ZCARD", "member"],
    inputs: [member, score],
    create: (key, [name, points]) => [["ZADD", key, points.trim(), name]],
    collections: (redis, key) => [scoredMembers(redis, key)],
  },
  stream,
  "ReJSON-RL": json,
  "MBbloom--": bloom,
  "TSDB-TYPE": series,
};
