// Goal: fields of hashes expire at their time, in small hashes and in those with pages. Replicas
// agree, whatever they keep in memory, and the index finds every due field.
// Method: random writes on a machine that keeps everything, on one that evicts and reloads, and on
// a plain model. All three are compared after each entry.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import { expireFieldsCode } from "../../formats/codec/batch.ts";
import type { Command } from "../../formats/codec/testing/batches.ts";
import { payloadOf } from "../commands/rdb/dumping.ts";
import { switchMode } from "../keyspace/testing/mode.ts";
import { Restless } from "./testing/restless.ts";
import { command, Rig } from "./testing/rig.ts";

type Fields = Map<string, { value: string; expireAt: number }>;

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

/** The fields as commands see them. Also checks each way to reach a field. */
function shown(rig: Rig, key: string): Fields {
  rig.databases.beginCommand(true);
  switchMode(rig.databases, "read", rig.machine.timeMs);
  const hash = rig.databases.database(0).hash(bytes(key));
  const found: Fields = new Map();
  hash.visit(0, hash.length, (field, start, end, buffer, from, to, expireAt = 0) => {
    const value = buffer.toString("latin1", from, to);
    found.set(field.toString("latin1", start, end), { value, expireAt });
  });
  expect(hash.length).toBe(found.size);
  const names = [...found.keys()];
  const picked = [] as string[];
  const scanned = [] as string[];
  const into = (list: string[]) => (field: Buffer, start: number, end: number) =>
    list.push(field.toString("latin1", start, end));
  for (const n of names.keys()) hash.visit(n, 1, into(picked));
  for (let cursor = hash.scan(0n, 7, into(scanned)); cursor !== 0n;)
    cursor = hash.scan(cursor, 7, into(scanned));
  expect([picked, scanned]).toEqual([names, names]);
  const lengths = names.map((name) => hash.valueLength(bytes(name)));
  expect(lengths).toEqual([...found.values()].map(({ value }) => value.length));
  return found;
}

/** The command of the active expiry, as the leader would propose it. */
function expiry(rig: Rig, nowMs: number): Command {
  switchMode(rig.databases, "read", nowMs);
  return { code: expireFieldsCode, database: 0, args: rig.databases.timedHashes.due(0, 100) };
}

const step = fc.record({
  kind: fc.constantFrom(
    ...(["hset", "hsetex", "hsetex", "keepttl", "hpexpire", "hpersist", "hdel"] as const),
    ...(["rename", "copy", "restore", "expiry", "expiry"] as const),
  ),
  key: fc.constantFrom("a", "b"),
  fields: fc.uniqueArray(fc.nat(80), { minLength: 1, maxLength: 40 }),
  value: fc.constantFrom("", "v", "v", "\xff", "\xff".repeat(60), "w".repeat(70), "x".repeat(600)),
  ms: fc.integer({ min: 1, max: 60 }),
});
type Step = typeof step extends fc.Arbitrary<infer Drawn> ? Drawn : never;

/** Applies a step to the model. @returns its command. */
function play(model: Map<string, Fields>, drawn: Step, rig: Rig, nowMs: number): Command {
  const { kind, key, value, ms } = drawn;
  const names = drawn.fields.map((n) => (n === 80 ? "long".repeat(200) : `field ${n}`));
  const other = key === "a" ? "b" : "a";
  const fields = model.get(key) as Fields;
  const pairs = names.flatMap((name) => [name, bytes(value)]);
  const named = ["FIELDS", `${names.length}`];
  for (const name of names) {
    const old = fields.get(name);
    if (kind === "hset") fields.set(name, { value, expireAt: 0 });
    if (kind === "hsetex") fields.set(name, { value, expireAt: nowMs + ms });
    if (kind === "keepttl") fields.set(name, { value, expireAt: old?.expireAt ?? 0 });
    if (kind === "hpexpire" && old) fields.set(name, { ...old, expireAt: nowMs + ms });
    if (kind === "hpersist" && old) fields.set(name, { ...old, expireAt: 0 });
    if (kind === "hdel") fields.delete(name);
  }
  if (kind === "hset") return command(0, kind, key, ...pairs);
  if (kind === "hsetex") return command(0, kind, key, "PX", `${ms}`, ...named, ...pairs);
  if (kind === "keepttl") return command(0, "hsetex", key, "KEEPTTL", ...named, ...pairs);
  if (kind === "hpexpire") return command(0, kind, key, `${ms}`, ...named, ...names);
  if (kind === "hpersist") return command(0, kind, key, ...named, ...names);
  if (kind === "hdel") return command(0, kind, key, ...names);
  if (kind === "expiry" || fields.size === 0) return expiry(rig, nowMs);
  model.set(other, new Map(fields));
  if (kind === "copy") return command(0, kind, key, other, "REPLACE");
  if (kind === "rename") fields.clear();
  if (kind === "rename") return command(0, kind, key, other);
  const dialect = ms % 2 === 0 ? "redis" : "valkey";
  const payload = payloadOf(rig.databases.database(0), bytes(key), "hash", dialect) as Buffer;
  return command(0, kind, other, "0", payload, "REPLACE");
}

test("field expiry: replicas and a model agree, and the active expiry leaves nothing due", {
  tags: "slow",
}, async () => {
  const agree = (steps: Step[]): void => {
    const plain = new Rig();
    const restless = new Restless();
    plain.budget = restless.rig.budget = 1e9;
    const model = new Map<string, Fields>(["a", "b"].map((key) => [key, new Map()]));
    let nowMs = 1000;
    for (const drawn of steps) {
      nowMs += 7;
      for (const fields of model.values())
        for (const [name, { expireAt }] of fields)
          if (expireAt > 0 && expireAt <= nowMs) fields.delete(name);
      const item = play(model, drawn, plain, nowMs);
      expect(restless.rig.replies(nowMs, item)).toEqual(plain.replies(nowMs, item));
      for (const kind of ["freeze", "land", "evict all"] as const) restless.step(kind, true);
      for (const [key, fields] of model) expect(shown(plain, key)).toEqual(fields);
      expect(restless.rig.hash()).toBe(plain.hash());
    }
    plain.batch(nowMs + 1000, expiry(plain, nowMs + 1000));
    for (const [key, fields] of model) {
      const stays = [...fields.values()].some(({ expireAt }) => expireAt === 0);
      const hash = plain.databases.database(0).hash(bytes(key));
      expect([hash.exists, hash.firstExpireAt]).toEqual([stays, 0]);
    }
    expect(plain.databases.timedHashes.scan(0n, 100).members).toEqual([]);
  };
  await fc.assert(fc.property(fc.array(step, { minLength: 20, maxLength: 30 }), agree), {
    numRuns: 8,
  });
});

test("field expiry: one command removes a bounded number of fields, and the next continues", () => {
  const rig = new Rig();
  rig.budget = 1e9;
  const pairs = Array.from({ length: 2500 }, (_, n) => [`f${n}`, "v"]).flat();
  rig.batch(1000, command(0, "hsetex", "h", "PX", "5", "FIELDS", "2500", ...pairs));
  const events: string[] = [];
  rig.databases.listener = { wants: () => true, keyEvent: (_, event) => void events.push(event) };
  rig.batch(2000, expiry(rig, 2000));
  expect(rig.databases.timedHashes.expiredFields).toBe(2000);
  expect(shown(rig, "h").size).toBe(0);
  rig.batch(2000, expiry(rig, 2000));
  expect(events).toEqual(["hexpired", "hexpired", "del"]);
  expect(rig.databases.database(0).exists(bytes("h"))).toBe(false);
});
