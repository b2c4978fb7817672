// Goal: a HyperLogLog counts correctly in both encodings, and a change of the encoding keeps every
// register.
// Method: known hashes; random registers against a plain array; the self-test.
import { expect, onTestFinished, test, vi } from "vitest";
import { ValueReply } from "../../../resp/values.ts";
import { Args } from "../args.ts";
import { runCommand } from "../dispatch.ts";
import { OracleKeyspace } from "../testing/oracle.ts";
import { estimate } from "./estimate.ts";
import { headerBytes, registerCount } from "./format.ts";
import { placeOf } from "./murmur.ts";
import { pfselftest } from "./pfselftest.ts";
import { mergeRegisters, registersOf } from "./registers.ts";
import { Sketch } from "./sketch.ts";

/** MurmurHash64A as its author describes it, with integers of any size. */
function hashOf(data: Buffer): bigint {
  const wrap = (n: bigint): bigint => BigInt.asUintN(64, n);
  const factor = 0xc6a4a7935bd1e995n;
  let hash = 0xadc83b19n ^ wrap(BigInt(data.length) * factor);
  const whole = data.length - (data.length % 8);
  for (let at = 0; at < whole; at += 8) {
    const part = wrap(data.readBigUInt64LE(at) * factor);
    hash = wrap((hash ^ wrap((part ^ (part >> 47n)) * factor)) * factor);
  }
  const rest = [...data.subarray(whole)].map((byte, n) => BigInt(byte) << BigInt(8 * n));
  if (rest.length > 0) hash = wrap((hash ^ rest.reduce((sum, n) => sum | n)) * factor);
  hash = wrap((hash ^ (hash >> 47n)) * factor);
  return hash ^ (hash >> 47n);
}

test("hyperloglog: register and rank follow from MurmurHash64A", () => {
  for (let n = 0; n < 5000; n++) {
    const data = Buffer.from(Array.from({ length: n % 37 }, (_, i) => (n * 31 + i * n * 7) & 255));
    const hash = hashOf(data);
    const bits = (hash >> 14n).toString(2).padStart(50, "0");
    const rank = 51 - `1${bits}`.lastIndexOf("1");
    const place = placeOf(Buffer.concat([Buffer.of(9), data, Buffer.of(9)]), 1, data.length + 1);
    expect([place % registerCount, Math.floor(place / registerCount)]).toEqual([
      Number(hash & 0x3fffn),
      rank,
    ]);
  }
});

test("hyperloglog: a dense merge keeps the greater rank of every pair, in every position", () => {
  const own = Uint8Array.from({ length: registerCount }, (_, n) => ((n >> 2) + 11 * (n % 4)) & 63);
  const other = Uint8Array.from(
    { length: registerCount },
    (_, n) => ((n >> 8) + 29 * (n % 4)) & 63,
  );
  const sketch = new Sketch();
  sketch.open(null, 0);
  sketch.makeDense();
  for (const [n, rank] of own.entries()) sketch.raise(n, rank);
  const merged = other.slice();
  mergeRegisters(Buffer.from(sketch.buffer.subarray(0, sketch.length)), sketch.length, merged);
  expect(merged).toEqual(own.map((rank, n) => Math.max(rank, other[n])));
  sketch.setDense(merged);
  expect(registersOf(sketch.buffer, sketch.length)).toEqual(merged);
});

test("hyperloglog: the sparse encoding keeps every register until it becomes dense", () => {
  const sketch = new Sketch();
  sketch.open(null, 3000);
  const expected = new Uint8Array(registerCount);
  let isSparse = 0;
  for (let n = 1; n <= 4000; n++) {
    // Neighbours with few different values, so that runs are split and joined.
    const register = (n * 7919 * (n % 3)) % (n % 2 === 0 ? 400 : registerCount);
    const rank = 1 + (n % 5);
    expect(sketch.raise(register, rank)).toBe(rank > expected[register]);
    expected[register] = Math.max(rank, expected[register]);
    if (!sketch.isDense) isSparse = n;
    if (n % 50 === 0) expect(registersOf(sketch.buffer, sketch.length)).toEqual(expected);
  }
  expect(isSparse).toBeGreaterThan(1000);
  expect(sketch.isDense).toBe(true);
});

test("hyperloglog: a rank above 32 needs the dense encoding", () => {
  const sketch = new Sketch();
  sketch.open(null, 3000);
  sketch.raise(registerCount - 1, 32);
  expect([sketch.isDense, sketch.length]).toEqual([false, headerBytes + 3]);
  sketch.raise(registerCount - 1, 33);
  expect(sketch.isDense).toBe(true);
  expect(registersOf(sketch.buffer, sketch.length).at(-1)).toBe(33);
});

test("hyperloglog: the estimate of no elements is 0, and of impossible registers -2^63", () => {
  expect(estimate(new Uint8Array(registerCount))).toBe(0n);
  expect(estimate(new Uint8Array(registerCount).fill(63))).toBe(-(2n ** 63n));
});

test("hyperloglog: PFSELFTEST succeeds", () => {
  const keyspace = new OracleKeyspace();
  const reply = new ValueReply();
  for (let n = 0; n < 3; n++) {
    runCommand(pfselftest, { keyspace, db: keyspace.database(0) }, Args.of(), reply);
    expect(reply.take()).toBe("OK");
  }
});

test("hyperloglog: the price and the random draws of PFSELFTEST are frozen", () => {
  const keyspace = new OracleKeyspace();
  const pay = vi.spyOn(keyspace.budget, "pay");
  let draws = 0;
  keyspace.random = (bound) => draws++ % bound;
  pfselftest.run({ keyspace, db: keyspace.database(0) }, null, new ValueReply());
  expect([pay.mock.calls, draws]).toEqual([[[78_638_400]], registerCount + 1]);
});

test("hyperloglog: PFSELFTEST notices a sketch that loses a change", () => {
  const keyspace = new OracleKeyspace();
  const context = { keyspace, db: keyspace.database(0) };
  const { raise } = Sketch.prototype;
  const broken = vi.spyOn(Sketch.prototype, "raise");
  onTestFinished(() => broken.mockRestore());
  keyspace.random = () => 1;
  broken.mockImplementation(function (this: Sketch, register, rank) {
    return register === 7 || raise.call(this, register, rank);
  });
  expect(() => pfselftest.run(context, null, new ValueReply())).toThrow("TESTFAILED the dense");
});
