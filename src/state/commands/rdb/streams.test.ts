// Goal: RESTORE refuses corrupted streams without a change, and never fails in a way that would
// halt a node. The sizes of listpack elements are those of the encoder.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { RespWriter } from "../../../resp/writer.ts";
import { packedBytes } from "../../keyspace/streams/packed.ts";
import { Args } from "../args.ts";
import { runCommand } from "../dispatch.ts";
import { commandNamed } from "../table.ts";
import { OracleKeyspace } from "../testing/oracle.ts";
import { decodeListpack, listpackOf } from "./listpack.ts";
import { footerBytes, sealPayload } from "./payload.ts";

const keyspace = new OracleKeyspace();

function call(name: string, ...args: (string | Buffer)[]): Buffer {
  const writer = new RespWriter();
  const spec = commandNamed(name);
  if (spec === undefined) throw new Error(`no command ${name}`);
  runCommand(spec, { keyspace, db: keyspace.database(0) }, Args.of(...args), writer);
  return writer.take();
}

for (const id of ["1-1", "2-1", "3-1"]) call("xadd", "s", id, "f", "v", "g", id);
call("xadd", "s", "4-1", "other", "v");
call("xgroup", "create", "s", "g", "0");
call("xreadgroup", "group", "g", "c", "count", "2", "streams", "s", ">");
const reply = call("dump", "s");
const payload = reply.subarray(reply.indexOf("\r\n") + 2, -2);
const body = payload.subarray(1, -footerBytes);

const restore = (changed: Buffer): string =>
  call("restore", "t", "0", sealPayload(payload[0], [changed]), "replace").toString();

test("streams: every truncation of a payload is refused", () => {
  for (let size = 0; size < body.length; size++)
    expect(restore(body.subarray(0, size))).toBe("-ERR Bad data format\r\n");
  expect(restore(body)).toBe("+OK\r\n");
});

test("streams: a payload with a changed bit is refused or restored", { tags: "slow" }, () => {
  for (let bit = 0; bit < body.length * 8; bit++) {
    const changed = Buffer.from(body);
    changed[bit >> 3] = changed[bit >> 3] ^ (1 << (bit & 7));
    expect(["+OK\r\n", "-ERR Bad data format\r\n"]).toContain(restore(changed));
    for (const line of ["xinfo stream t full", "xrange t - +", "xadd t * f v", "xtrim t maxlen 1"])
      expect(call(...(line.split(" ") as [string])).length).toBeGreaterThan(0);
  }
});

test("streams: the sizes of listpack elements are those of the encoder", async () => {
  const integer = fc.bigInt({ min: -(2n ** 64n), max: 2n ** 64n }).map(String);
  const near = fc
    .tuple(fc.constantFrom(7, 12, 15, 23, 31, 63), fc.integer({ min: -2, max: 2 }), fc.boolean())
    .map(([bits, more, negative]) =>
      String((2n ** BigInt(bits) + BigInt(more)) * (negative ? -1n : 1n)),
    );
  const long = fc
    .constantFrom(63, 64, 125, 127, 4095, 4096, 16_380, 20_000)
    .map((n) => "x".repeat(n));
  const value = fc.oneof(integer, near, long, fc.string(), fc.constantFrom("-0", "00", "-", "+1"));
  await fc.assert(
    fc.property(value, (text) => {
      const bytes = Buffer.from(text);
      expect(packedBytes(bytes)).toBe(listpackOf([bytes]).length - 7);
    }),
    { numRuns: 1000 },
  );
});

test("streams: a node that has only deleted entries is left out", () => {
  // Redis 7.0 after XADD k 1-0 a b, XADD k 2-0 a b, XDEL k 2-0, XTRIM k MINID 2-0.
  const dumped = Buffer.from(
    "1301100000000000000001000000000000000028280000000f0000010201010181610200010301000100018162" +
      "0204010301010100018162020401ff0002000000020002000a007cd4b1e990e23c28",
    "hex",
  );
  expect(String(call("restore", "n", "0", dumped))).toBe("+OK\r\n");
  expect(String(call("xlen", "n"))).toBe(":0\r\n");
  expect(String(call("xadd", "n", "2-*", "f", "v"))).toContain("2-1");
});

test("streams: an element of 16,383 bytes is read with the size of Redis 7.0 and of 8.8", () => {
  const value = Buffer.alloc(16_378, "x");
  const entry = listpackOf([value]).subarray(6, -1);
  expect(entry.subarray(16_383).toString("hex")).toBe("7fff");
  const older = Buffer.concat([entry.subarray(0, 16_383), Buffer.from("00ffff", "hex")]);
  const pack = Buffer.concat([Buffer.of(0, 0, 0, 0, 3, 0), entry, older, entry, Buffer.of(255)]);
  pack.writeUInt32LE(pack.length);
  expect(decodeListpack(pack)).toEqual([value, value, value]);
  expect(packedBytes(value)).toBe(entry.length);
});
