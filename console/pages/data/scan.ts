/**
 * Scans the keys of all groups in bounded steps.
 * @module
 */
import type { Bytes } from "./bytes.ts";
import { isCut, type Redis } from "./redis.ts";
import { patternOf } from "./tree.ts";

export interface Search {
  readonly text: Bytes;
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

/** A key that matches the search exactly is found immediately, even among billions of keys. */
export async function firstScan(redis: Redis, { text, type }: Search): Promise<Scan> {
  const [found] = text === "" ? [] : await redis.all([["TYPE", text]]);
  const fits = found?.kind === "status" && found.text !== "none" && ["", found.text].includes(type);
  const cursors = new Map(redis.info.groups.map((group) => [group, "0"]));
  return { names: new Set(fits ? [text] : []), cursors, skipped: 0 };
}

async function scanGroup(redis: Redis, search: Search, scan: Scan, group: number): Promise<Scan> {
  const filters = ["MATCH", patternOf(search.text), ...(search.type ? ["TYPE", search.type] : [])];
  const words = ["SCAN", scan.cursors.get(group) as Bytes, "COUNT", keysPerCall, ...filters];
  const [next, keys] = (await redis.one(words, { group, stringBytesMax: nameBytesMax })).items;
  const whole = keys.items.filter((key) => !isCut(key)).map(({ text }) => text);
  const others = [...scan.cursors].filter(([other]) => other !== group);
  return {
    names: whole.length === 0 ? scan.names : new Set([...scan.names, ...whole]),
    cursors: new Map(next.text === "0" ? others : [...others, [group, next.text]]),
    skipped: scan.skipped + keys.length - whole.length,
  };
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
