/**
 * RESTORE of every encoding for the stored log, with valid and malformed payloads.
 * @module
 */
import { listpackOf } from "../../../src/state/commands/rdb/listpack.ts";
import { rdbType, sealParts, streamTypes } from "../../../src/state/commands/rdb/payload.ts";
import { encodeString } from "../../../src/state/commands/rdb/strings.ts";
import { timedHashPayload } from "../../../src/state/commands/rdb/timed-hash.ts";
import type { Choices } from "../../differential/random.ts";
import { Commands } from "../../fuzz/generate/commands.ts";
import { Scripts } from "../../fuzz/generate/lua.ts";
import { Payloads } from "../../fuzz/generate/payloads.ts";
import { bigEndian, bytesOf, littleEndian, textOf } from "../../fuzz/generate/values.ts";
import { type Command, fits } from "./session.ts";

const numbers = (...values: number[]): string => String.fromCharCode(...values);
const string = (text: string): string => textOf(encodeString(bytesOf(text)));
const list = (...items: string[]): string => numbers(items.length) + items.join("");
const id = (ms: number): string => bigEndian(ms, 8) + bigEndian(0, 8);
const time = littleEndian(1000, 8);

/** The parts of a stream with two entries, two groups, and everything else that its type has. */
function streamParts(type: number): string[] {
  const since = (first: number, ...parts: string[]): string[] => (type >= first ? parts : []);
  const node = listpackOf("2 0 1 f 0 2 0 0 a 4 2 1 0 b 4".split(" ").map(bytesOf));
  const times = [time, ...since(rdbType.activeStream, time)];
  const owners = type === rdbType.releasedStream ? [list(), list(id(2))] : [list(id(2))];
  const extras = [
    "SRX1",
    "\x01",
    list(id(2)),
    ...numbers(0, 0, 9, 9, 1, 0, 1),
    "\x01p\x01m",
    id(1),
  ];
  return [
    ...[numbers(type), "\x01", string(id(1)), string(textOf(node)), ...numbers(2, 2, 0)],
    ...since(rdbType.stream, ...numbers(1, 0, 0, 0, 2)),
    ...["\x02", string("g"), ...numbers(2, 0), ...since(rdbType.stream, "\x02")],
    ...["\x02", id(1), time, "\x01", id(2), time, "\x03"],
    ...["\x02", string("c"), ...times, list(id(1)), string(""), ...times, ...owners],
    ...[string("h"), ...numbers(0, 0), ...since(rdbType.stream, "\0"), list(), list()],
    ...since(rdbType.releasedStream, list()),
    ...since(rdbType.producedStream, ...numbers(9, 2, 1), string("p"), "\x02"),
    ...since(rdbType.producedStream, "\x01m", "\x01\0", "\x01n", "\x02\0", "\x02", "\0"),
    ...(type === rdbType.activeStream ? extras : []),
  ];
}

const restore = (payload: Buffer): Command => ["RESTORE", "r", 0, payload, "REPLACE"];
const dump = ["DUMP", "r"];

/** The cost of a refused payload depends on where it fails, so each part is corrupted. */
function streams(type: number): Command[] {
  const parts = streamParts(type);
  const of = (all: string[]): Command => restore(sealParts(all.map(bytesOf)));
  const alike = (n: number): string =>
    parts.slice(0, n).findLast((one) => one.length === parts[n].length && one !== parts[n]) ?? "\0";
  const corrupted = parts.flatMap((_, n) => [
    of(parts.slice(0, n + 1)),
    of(parts.with(n, alike(n))),
    dump,
  ]);
  return [of(parts), ["XINFO", "STREAM", "r", "FULL"], ...corrupted];
}

export function payloadCommands(c: Choices): Command[] {
  const commands = new Commands(c, false);
  const payloads = new Payloads(c, commands, new Scripts(c, commands));
  const random = c
    .list(700, () => payloads.restore())
    .filter(([first]) => fits(first, c.once(10) ? 4000 : 400))
    .flatMap((all) => [all[0], ...all.slice(1).slice(-1)]);
  const hash = { values: [..."abcdef"].map(bytesOf), expiries: [2 ** 42, 0, 2 ** 41] };
  const timed = [
    timedHashPayload(hash, true, "redis"),
    timedHashPayload(hash, false, "redis"),
    timedHashPayload(hash, false, "valkey"),
  ].flatMap((payload) => [restore(payload), dump, restore(sealParts([payload.subarray(0, 20)]))]);
  return [...random, ...timed, ...streamTypes.flatMap(streams)];
}
