/**
 * Scans the keys of all groups in bounded steps.
 * @module
 */
import type { Bytes } from "./bytes.ts";
import { type Filter, matcherOf, readingsOf } from "./filter.ts";
import { dataService, isCut, type Redis, type Reply } from "./redis.ts";

export interface Search extends Filter {
  /** "": any. */
  readonly type: string;
}

export interface Scan {
  readonly names: ReadonlySet<Bytes>;
  /** The cursors of the groups that have more keys. */
  readonly cursors: ReadonlyMap<number, Bytes>;
  /** Keys whose names are too long to be shown. */
  readonly skipped: number;
}

const keysPerCall = 1000;
/** A step ends after this many new names or this many calls. */
const namesPerStep = 5000;
const callsPerStep = 100;
const nameBytesMax = 64 * 1024;
/** The low bits of a cursor are a position among the names' hashes, which grows towards this. */
const cursorEnd = 2 ** 32;

/** A key that matches the search exactly is found immediately, even among billions of keys. */
export async function firstScan(redis: Redis, { text, isPattern, type }: Search): Promise<Scan> {
  const exact = text === "" || isPattern ? [] : readingsOf(text);
  const types = await redis.all(exact.map((name) => ["TYPE", name]));
  const fits = ({ kind, text: found }: Reply) =>
    kind === "status" && found !== "none" && ["", found].includes(type);
  const cursors = new Map(redis.info.groups.map((group) => [group, "0"]));
  return { names: new Set(exact.filter((_, n) => fits(types[n]))), cursors, skipped: 0 };
}

async function scanPage(redis: Redis, search: Search, group: number, cursor: Bytes) {
  const { pattern, fits } = matcherOf(search, "start");
  const filters = ["MATCH", pattern, ...(search.type ? ["TYPE", search.type] : [])];
  const wordsFor = (count: number) => ["SCAN", cursor, "COUNT", count, ...filters];
  const options = { group, previewBytes: nameBytesMax };
  const [next, keys] = (await redis.page(wordsFor, keysPerCall, options)).items;
  const names = keys.items.filter((key) => !isCut(key)).map(({ text }) => text);
  return {
    names: search.isPattern ? names : names.filter(fits),
    skipped: keys.length - names.length,
    next: next.text,
  };
}

async function scanGroup(redis: Redis, search: Search, scan: Scan, group: number): Promise<Scan> {
  const cursor = scan.cursors.get(group) as Bytes;
  const { names, skipped, next } = await scanPage(redis, search, group, cursor);
  const others = [...scan.cursors].filter(([other]) => other !== group);
  return {
    names: names.length === 0 ? scan.names : new Set([...scan.names, ...names]),
    cursors: new Map(next === "0" ? others : [...others, [group, next]]),
    skipped: scan.skipped + skipped,
  };
}

async function requireSameSlots(layout: string): Promise<void> {
  if ((await dataService.getDataInfo({})).slotLayout === layout) return;
  throw new Error("Slots have moved to another group, so keys may have been missed. Try again");
}

/**
 * Yields all keys that match a search, a page at a time, without keeping them.
 * `part` is the completed fraction, which is 1 for the last page. The groups take turns.
 * @throws instead of the last page if slots have moved, because the pages may then be incomplete.
 */
export async function* allMatches(redis: Redis, search: Search) {
  const { groups, slotLayout } = await dataService.getDataInfo({});
  const cursors = new Map(groups.map((group) => [group, "0"]));
  while (cursors.size > 0) {
    const [[group, cursor]] = cursors;
    const { names, skipped, next } = await scanPage(redis, search, group, cursor);
    cursors.delete(group);
    if (next !== "0") cursors.set(group, next);
    else if (cursors.size === 0) await requireSameSlots(slotLayout);
    const left = [...cursors.values()].reduce(
      (sum, at) => sum + 1 - ((Number(at) / cursorEnd) % 1),
      0,
    );
    yield { names, skipped, part: 1 - left / groups.length };
  }
}

/**
 * Yields the state after each call. The groups are scanned round-robin.
 * @throws a group's error, after the other groups have been scanned.
 */
export async function* scanOn(redis: Redis, search: Search, from: Scan): AsyncGenerator<Scan> {
  const failures = new Map<number, unknown>();
  let scan = from;
  for (let calls = 0; calls < callsPerStep; calls++) {
    const group = [...scan.cursors.keys()].find((one) => !failures.has(one));
    if (group === undefined || scan.names.size - from.names.size >= namesPerStep) break;
    try {
      scan = await scanGroup(redis, search, scan, group);
      yield scan;
    } catch (error) {
      failures.set(group, error);
    }
  }
  if (failures.size > 0) throw [...failures.values()][0];
}
