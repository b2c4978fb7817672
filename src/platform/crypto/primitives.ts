/**
 * Selects the implementation of the primitives: the native addon if it was built and loads,
 * otherwise `node:crypto`. The selection affects speed, never the output.
 * @module
 */
import { loadNative } from "../native/native.ts";
import { nativePrimitives } from "./native.ts";
import { nodePrimitives } from "./node.ts";
import { type Primitives, xtsBlockBytes } from "./types.ts";

export * from "./types.ts";

let native: Primitives | null | undefined;

/**
 * The addon's primitives, or null if they are missing or produce different output from
 * `node:crypto`.
 */
function nativeOrNull(): Primitives | null {
  if (native === undefined) {
    const addon = loadNative();
    const found = addon === null ? null : nativePrimitives(addon);
    native = found !== null && agrees(found, nodePrimitives) ? found : null;
  }
  return native;
}

/**
 * Compares the output of each algorithm from both implementations, because a miscompiled addon is
 * worse than none.
 */
function agrees(one: Primitives, other: Primitives): boolean {
  const [a, b] = [one, other].map((primitives) => {
    const buffer = Buffer.alloc(5 + 12 + 37 + 16 + 32, "strongroom");
    const aead = primitives.aead(buffer.subarray(0, 32), buffer.subarray(0, 3));
    const nonces = primitives.nonces(buffer.subarray(0, 64), buffer.subarray(0, 3));
    nonces.deriveMany(buffer, Uint32Array.of(0, 5, 37), 1);
    nonces.dispose();
    aead.seal(buffer, 0, 5, 37);
    aead.dispose();
    const mac = primitives.mac(buffer.subarray(0, 70));
    mac.sign(buffer, 0, 70, buffer, 70, 32);
    mac.dispose();
    const blocks = Buffer.alloc(2 * xtsBlockBytes, buffer);
    const xts = primitives.xts(buffer.subarray(0, 64));
    xts.encrypt(blocks, blocks, 2 ** 44);
    xts.decrypt(blocks, 0, 64, xtsBlockBytes - 32);
    xts.dispose();
    return Buffer.concat([buffer, blocks]);
  });
  return a!.equals(b!);
}

/**
 * @param which - `native` or `node` forces that implementation. If omitted, the faster available
 * one.
 * @throws Error if `native` is forced and the addon is missing, broken or disabled.
 */
export function loadPrimitives(which?: "native" | "node"): Primitives {
  if (which === "node") return nodePrimitives;
  const found = nativeOrNull();
  if (found !== null) return found;
  if (which === "native") throw new Error("the native addon is not available");
  return nodePrimitives;
}
