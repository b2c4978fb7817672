/**
 * PFSELFTEST
 *
 * Reply: OK, or an error if the registers or the estimates are wrong. It adds 100,000 elements in
 * both encodings. Redis adds 10,000,000, which blocks all clients for seconds.
 * @module
 */
import type { Keyspace } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { estimate } from "./estimate.ts";
import { registerCount } from "./format.ts";
import { placeOf } from "./murmur.ts";
import { packRegisters, raisingUnits, registersOf } from "./registers.ts";
import { Sketch } from "./sketch.ts";

const elementsMax = 100_000;
/** Six times the standard error, so that a correct implementation does not fail by chance. */
const errorMax = (6 * 1.04) / Math.sqrt(registerCount);

const failed = (reason: string): CommandError => new CommandError(`ERR TESTFAILED ${reason}`);

function denseSketch(): Sketch {
  const sketch = new Sketch();
  sketch.open(null, 0);
  sketch.makeDense();
  return sketch;
}

/** Every register keeps its value, whatever its neighbours are. */
function checkRegisters(keyspace: Keyspace): void {
  const sketch = denseSketch();
  const expected = Uint8Array.from({ length: registerCount }, () => keyspace.random(64));
  packRegisters(expected, sketch.buffer);
  for (const [n, rank] of registersOf(sketch.buffer, sketch.length).entries())
    if (rank !== expected[n]) throw failed(`Register ${n} should be ${expected[n]} but is ${rank}`);
}

function checkEstimate(count: number, one: Sketch, other: Sketch): void {
  const found = estimate(registersOf(one.buffer, one.length));
  if (found !== estimate(registersOf(other.buffer, other.length)))
    throw failed("dense/sparse disagree");
  const error = Math.abs(count - Number(found));
  // A collision among ten elements is more likely than the standard error suggests.
  if (error > Math.ceil(count === 10 ? 1 : errorMax * count))
    throw failed(`Too big error. card:${count} abserr:${error}`);
}

function checkEstimates(keyspace: Keyspace): void {
  const dense = denseSketch();
  const sparse = new Sketch();
  sparse.open(null, keyspace.limits.hyperLogLogSparse);
  const element = Buffer.alloc(8);
  element.writeUInt32LE(keyspace.random(2 ** 32), 4);
  for (let count = 1, next = 1; count <= elementsMax; count++) {
    element.writeUInt32LE(count);
    const place = placeOf(element, 0, element.length);
    const register = place % registerCount;
    const rank = Math.floor(place / registerCount);
    dense.raise(register, rank);
    sparse.raise(register, rank);
    if (count !== next) continue;
    checkEstimate(count, dense, sparse);
    next *= 10;
  }
}

export const pfselftest = defineCommand<null>({
  name: "pfselftest",
  code: 0,
  arity: 1,
  flags: ["admin"],
  keys: { first: 0, last: 0, step: 0 },
  group: "hyperloglog",
  since: "2.8.9",
  summary: "Checks the HyperLogLog code with generated elements",
  complexity: "O(generated elements)",
  isSystem: true,
  parse: () => null,
  run({ keyspace }, _, reply) {
    keyspace.budget.pay(
      raisingUnits(null, elementsMax, keyspace.limits.hyperLogLogSparse) + 100 * registerCount,
    );
    checkRegisters(keyspace);
    checkEstimates(keyspace);
    reply.ok();
  },
});
