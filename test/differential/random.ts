/**
 * Seeded random choices. A failing run prints its seed, which reproduces it.
 * @module
 */

import { chooser } from "../../src/platform/testing/chooser.ts";
import { sized } from "../../src/platform/testing/sized.ts";

export class Choices {
  /** Uniform in [0, 1). */
  private readonly next: () => number;

  constructor(seed: number) {
    this.next = chooser(seed);
  }

  /** An integer in [0, bound). */
  below(bound: number): number {
    return Math.floor(this.next() * bound);
  }
  /** True once in `times` on average. */
  once(times: number): boolean {
    return this.below(times) === 0;
  }
  of<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }
  /** An array with `count` results of `make`. */
  list<T>(count: number, make: () => T): T[] {
    return Array.from({ length: count }, make);
  }
}

/** Seeds of a run: the first one, all in the long run, or those in STRONGROOM_SEEDS ("7,8"). */
export function seeds(...fixed: number[]): number[] {
  const given = process.env.STRONGROOM_SEEDS;
  return given === undefined ? sized(fixed.slice(0, 1), fixed) : given.split(",").map(Number);
}
