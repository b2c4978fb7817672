/**
 * Node.js implementation of the Random port. Hazard: a virtual machine that is resumed twice from
 * one memory snapshot repeats OpenSSL's random bytes, and often the kernel's too. Bytes that one
 * copy publishes as a salt could then be the other copy's key. Every result therefore passes
 * through HKDF (RFC 5869) with its purpose, so that it reveals nothing about a result for any
 * other purpose. The clocks only make it unlikely that two copies draw the same secret.
 * @module
 */
import { hkdfSync, randomFillSync } from "node:crypto";
import { openSync, readSync } from "node:fs";
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";

interface RandomSources {
  /** Each fills its argument with fresh bytes, or throws. */
  readonly generators: readonly ((target: Buffer) => void)[];
  /** Text that changes with time. */
  readonly moment: () => string;
}

const seedBytes = 32;
/** RFC 5869, section 2.3: 255 times the length of the hash. */
const outputBytesMax = 8160;

export function randomFrom({ generators, moment }: RandomSources): Random {
  const draw = (length: number, info: string, inputs: readonly Uint8Array[]): Buffer => {
    // Node's shared pool is avoided, because a key needs its own buffer in order to be zeroed.
    const result = Buffer.allocUnsafeSlow(length);
    const freshBytes = generators.length * seedBytes;
    const seed = Buffer.allocUnsafeSlow(inputs.reduce((sum, one) => sum + one.length, freshBytes));
    try {
      let end = freshBytes;
      for (const input of inputs) {
        seed.set(input, end);
        end += input.length;
      }
      for (let at = 0; at < length; at += outputBytesMax) {
        for (const [n, fill] of generators.entries())
          fill(seed.subarray(n * seedBytes, (n + 1) * seedBytes));
        const count = Math.min(outputBytesMax, length - at);
        const output = Buffer.from(hkdfSync("sha256", seed, moment(), info, count));
        output.copy(result, at);
        output.fill(0);
      }
      return result;
    } finally {
      seed.fill(0);
    }
  };
  return {
    public: (length, ...inputs) => draw(length, "public", inputs),
    secret: (length, purpose) => draw(length, purpose, []),
  };
}

/** It stays open, because a node that has run out of descriptors still needs salts. */
let device: number | undefined;

function fillFromKernel(target: Buffer): void {
  try {
    device ??= openSync("/dev/urandom", "r");
    if (readSync(device, target) !== target.length) throw new RangeError("a short read");
  } catch (cause) {
    throw new StrongroomError("CRYPTO_RANDOM_UNAVAILABLE", (cause as Error).message, { cause });
  }
}

export const systemRandom = randomFrom({
  generators: [fillFromKernel, (target) => randomFillSync(target)],
  moment: () => `${Date.now()} ${process.hrtime.bigint()}`,
});
