/**
 * PFSELFTEST
 *
 * Reply: OK, or an error that begins with TESTFAILED.
 *
 * A sketch receives the same input as a plain array of registers, and must end up equal to it.
 * The estimates are checked only for fixed elements, so the test cannot fail by chance.
 * https://redis.io/docs/latest/commands/pfselftest/
 * @module
 */
import type { Keyspace } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { estimate } from "./estimate.ts";
import { registerCount } from "./format.ts";
import { placeOf } from "./murmur.ts";
import { raisingUnits, registersOf } from "./registers.ts";
import { sketch } from "./sketch.ts";

const elementCount = 100_000;
/** The numbers of elements at which the results are checked, in both encodings. */
const checkedCounts = [1, 30, 900, 27_000, elementCount];
/** A longer sparse encoding would take seconds to fill. */
const sparseLimitMax = 3000;
/** The standard error is 0.81%. */
const relativeErrorMax = 0.03;

function failure(problem: string): CommandError {
  return new CommandError(
    `ERR TESTFAILED ${problem}; no data was changed, but counts may be wrong; report this as a bug`,
  );
}

/** A sketch, and the registers that it should contain. */
class Trial {
  readonly expected = new Uint8Array(registerCount);

  constructor(sparseLimit: number) {
    sketch.open(null, sparseLimit);
  }

  raise(register: number, rank: number): void {
    const isHigher = rank > this.expected[register];
    if (isHigher) this.expected[register] = rank;
    if (sketch.raise(register, rank) !== isHigher) throw failure("a change was misreported");
  }

  compare(): void {
    if (Buffer.compare(registersOf(sketch.buffer, sketch.length), this.expected) !== 0)
      throw failure(`the ${sketch.isDense ? "dense" : "sparse"} encoding has wrong registers`);
  }
}

/**
 * Gives the dense encoding arbitrary ranks, including those that hashes almost never produce. The
 * commands of a script share one random sequence, so the number of draws is part of the log format.
 */
function checkRanks(keyspace: Keyspace): void {
  const ranks = Uint8Array.from({ length: registerCount }, () => keyspace.random(64));
  const first = keyspace.random(2 ** 32);
  const trial = new Trial(0);
  for (let n = 0; n < registerCount; n++) trial.raise((first + n) % registerCount, ranks[n]);
  trial.compare();
}

/** Counts consecutive integers, through the change from the sparse to the dense encoding. */
function checkCounting(sparseLimit: number): void {
  const trial = new Trial(sparseLimit);
  const element = Buffer.alloc(4);
  let added = 0;
  for (const count of checkedCounts) {
    for (; added < count; added++) {
      element.writeUInt32BE(added);
      const place = placeOf(element, 0, element.length);
      trial.raise(place % registerCount, Math.floor(place / registerCount));
    }
    trial.compare();
    const estimated = Number(estimate(trial.expected));
    if (Math.abs(estimated - count) > count * relativeErrorMax)
      throw failure(`${count} elements were counted as ${estimated}`);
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
  isSystem: true,
  summary: "Checks the HyperLogLog code with generated elements",
  complexity: "O(generated elements)",
  parse: () => null,
  run({ keyspace }, _, reply) {
    const sparseLimit = keyspace.limits.hyperLogLogSparse;
    keyspace.budget.pay(raisingUnits(null, elementCount, sparseLimit) + 100 * registerCount);
    checkRanks(keyspace);
    checkCounting(Math.min(sparseLimit, sparseLimitMax));
    reply.ok();
  },
});
