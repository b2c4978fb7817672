/**
 * The Random port on Node: the random generator of the operating system, through OpenSSL.
 * @module
 */
import { randomFillSync } from "node:crypto";
import type { Random } from "../../base/ports.ts";

export const systemRandom: Random = {
  // Avoids Node's shared pool, because a key needs its own buffer so that it can be zeroed.
  bytes: (length) => randomFillSync(Buffer.allocUnsafeSlow(length)),
};
