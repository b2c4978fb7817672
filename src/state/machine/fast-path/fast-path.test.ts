// Goal: a command on the fast path has the same reply, events, charges and stored bytes as its
// definition in TypeScript, and the addon accesses no memory outside its buffers.
// Method: two machines run the same random commands, one with the addon and one without.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { nativeEntries } from "../../../platform/native/entries.ts";
import { sized } from "../../../platform/testing/sized.ts";
import { hasPages } from "../../keyspace/resident/resident.ts";
import { command, Rig } from "../testing/rig.ts";
import { fastCommands } from "./commands.ts";
import type { FastPath } from "./fast-path.ts";
import { field, SharedMemory } from "./memory.ts";
import { respOf, Twins } from "./testing/twins.ts";

describe("fast path", { tags: "addon" }, () => {
  const native = nativeEntries!;

  test("every command gives the same results as its definition", { tags: "slow" }, () => {
    const completed = new Map<string, number>();
    for (let seed = 1; seed <= sized(14, 600); seed++) {
      const twins = new Twins(seed, native);
      try {
        twins.run(80);
      } catch (error) {
        throw new Error(`seed ${seed}`, { cause: error });
      }
      for (const [name, count] of twins.completed)
        completed.set(name, (completed.get(name) ?? 0) + count);
    }
    for (const { spec } of fastCommands)
      expect(completed.get(spec.name), spec.name).toBeGreaterThan(10);
  });

  test("a truncated batch is refused, with the addon or without", () => {
    for (const addon of [null, native]) {
      const whole = Array.from({ length: 20 }, (_, n) => command(0, "set", `k${n}`, "value"));
      const rig = new Rig(1, addon);
      expect(() => rig.cut(10_000, 3, ...whole)).toThrow("FORMAT_TRUNCATED");
      expect(rig.machine.midEntry).toBe(true);
      const longer = new Rig(1, addon);
      expect(() => longer.cut(10_000, -256, ...whole)).toThrow("FORMAT_TRAILING");
    }
  });

  test("a client that waits for another key does not turn it off", () => {
    const rig = new Rig(1, native);
    rig.resident.holds = "all";
    const pushes = (key: string) => Array.from({ length: 20 }, () => command(0, "rpush", key, "x"));
    rig.batch(10_000, ...pushes("first"), command(0, "blpop", "jobs", "0", Buffer.alloc(8)));
    const before = rig.sink.grouped;
    rig.batch(10_000, ...pushes("other"));
    expect(rig.sink.grouped - before).toBe(20);
    expect(rig.batch(10_000, ...pushes("jobs")).slice(0, 4)).toEqual([
      "before 0",
      "1",
      "serve 0",
      '["jobs" "x"]',
    ]);
  });

  test("ranges outside the input, and memory of another size, are refused", () => {
    const { bytes, request } = new SharedMemory();
    const input = Buffer.from(respOf(["get", "key"]));
    const scan = (at: number, end: number): number => {
      request.set([at, end, 1, 256], field.at);
      return native.fastScan(input, bytes);
    };
    expect(scan(0, input.length)).toBe(1);
    for (let end = 0; end < input.length; end++) expect(scan(0, end)).toBe(0);
    expect(() => scan(-1, 4)).toThrow(RangeError);
    expect(() => scan(5, 4)).toThrow(RangeError);
    expect(() => scan(0, input.length + 1)).toThrow(RangeError);
    expect(() => native.fastScan(input, bytes.subarray(8))).toThrow(RangeError);
  });

  test("corrupted pages and tables end in a refusal or an exception, never a crash", {
    tags: "slow",
  }, async () => {
    const members = Array.from({ length: 400 }, (_, n) => `member ${n}`);
    const writes = members.flatMap((member, n) => [
      command(0, "hset", n < 20 ? "small" : "hash", member, "v".repeat(70 * (n % 2))),
      command(0, "rpush", "list", member),
      command(0, "zadd", "zset", String(n), member),
      command(0, "xadd", "stream", "*", "name", member),
    ]);
    const reads = ["hgetall small", "lrange list 0 200", "zrange zset 100 300", "hget hash x"];
    const input = Buffer.from(reads.map((line) => respOf(line.split(" "))).join(""));
    const corruption = fc.array(fc.tuple(fc.nat(), fc.nat(40), fc.nat(255), fc.nat(9)), {
      minLength: 20,
    });
    await fc.assert(
      fc.property(corruption, (changes) => {
        const rig = new Rig(1, native);
        const { entries } = rig.resident;
        const path = rig.machine.fastPath as FastPath;
        rig.resident.holds = "all";
        rig.batch(10_000, ...writes);
        const ids = Array.from({ length: entries.top }, (_, n) => n + 1);
        expect(ids.filter((id) => hasPages(entries, id))).toHaveLength(4);
        const places = ids.map((id) => entries.buffer(id).subarray(entries.valueAt(id)));
        for (const [n, at, byte, target] of changes) {
          const tables = entries.tables.words;
          const table = tables[64 + (at % (tables.length - 66))];
          if (target > 0) places[n % places.length][at] = byte;
          else table[n % Math.min(table.length, 16 * ids.length)] = (byte - 128) << at;
        }
        for (let n = 0, count = path.scan(input, 0, input.length, true); n < count; n++)
          path.read(0, n, n + 1, false, false);
        rig.databases.execution.enter("apply", 10_000);
        for (const { code, args } of [...writes.slice(-4), command(0, "rpop", "list")]) {
          const parts = args.flatMap((arg) => [Buffer.of(0, 0, 0, arg.length), arg]);
          const batch = Buffer.concat([
            Buffer.of(code >> 8, code, 0, 0, 0, 0, args.length),
            ...parts,
          ]);
          try {
            path.apply(batch, 0, batch.length, 1);
          } catch (error) {
            expect(String(error)).toContain("after its first change");
          }
        }
      }),
      { numRuns: sized(40, 1000) },
    );
  });
});
