/**
 * Test helper: finds derived keys that an operation leaves in memory.
 * @module
 */
import { expect } from "vitest";
import { nodePrimitives } from "../crypto/node.ts";
import type { Primitives } from "../crypto/primitives.ts";

/**
 * Requires that the operation disposes of every cipher and MAC that it creates, and zeroes their
 * keys and everything that it derives.
 * @param kept - Keys that belong to the caller.
 */
export async function checkZeroing(
  operation: (primitives: Primitives) => unknown,
  ...kept: Uint8Array[]
): Promise<void> {
  const contexts = new Set<object>();
  const keys: Uint8Array[] = [];
  const tracked = <Context extends { dispose(): void }>(key: Uint8Array, context: Context) => {
    const dispose = context.dispose.bind(context);
    keys.push(key);
    contexts.add(context);
    return Object.assign(context, { dispose: () => contexts.delete(context) && dispose() });
  };
  await operation({
    ...nodePrimitives,
    aead: (...args) => tracked(args[0], nodePrimitives.aead(...args)),
    nonces: (...args) => tracked(args[0], nodePrimitives.nonces(...args)),
    xts: (...args) => tracked(args[0], nodePrimitives.xts(...args)),
    mac: (...args) => tracked(args[0], nodePrimitives.mac(...args)),
    hkdf(...args) {
      const key = nodePrimitives.hkdf(...args);
      keys.push(key);
      return key;
    },
  });
  expect(keys, "keys that were used").not.toEqual([]);
  expect(keys.filter((key) => !kept.includes(key) && key.some(Boolean))).toEqual([]);
  expect(contexts.size, "ciphers and MACs that are still open").toBe(0);
}
