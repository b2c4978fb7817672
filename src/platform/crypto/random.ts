/**
 * Node.js implementation of the Random port, which uses the operating system's generator through
 * OpenSSL.
 * @module
 */
import { randomFillSync } from "node:crypto";
import type { Random } from "../../base/ports.ts";

export const systemRandom: Random = {
  // Avoids Node's shared pool, because a key needs its own buffer so that it can be zeroed.
  bytes: (length) => randomFillSync(Buffer.allocUnsafeSlow(length)),
};
