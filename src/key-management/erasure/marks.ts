/**
 * Recognizes erased prefixes by their MACs, called marks, so that no file contains a prefix. The
 * MAC key is derived from an index key, and travels with the marks to other groups and into
 * backups. Hazard: anyone who can decrypt the marks can confirm a guessed prefix, so they are
 * deleted as soon as no restore needs them.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { MacKey, Primitives } from "../../platform/crypto/primitives.ts";
import type { Marks } from "../../replica/shared/erasure-rows.ts";

/** With 128 bits, no other name will collide with a prefix's MAC. */
const macBytes = 16;
const tag = Buffer.alloc(macBytes);

function macOf(key: MacKey, name: Uint8Array, length: number): string {
  key.sign(name, 0, length, tag, 0, macBytes);
  return tag.toString("base64");
}

/** @param secret - 32 bytes, which this function zeroes. */
export function marksOf(
  primitives: Primitives,
  secret: Buffer,
  prefixes: readonly Uint8Array[],
): Marks {
  assert(
    prefixes.every(({ length }) => length > 0),
    "an empty prefix would match every key",
  );
  const key = primitives.mac(secret);
  const macs = prefixes.map((one) => [one.length, macOf(key, one, one.length)] as const);
  const marks = { key: secret.toString("base64"), macs };
  key.dispose();
  secret.fill(0);
  return marks;
}

interface Prefixes {
  readonly key: MacKey;
  readonly lengths: Set<number>;
  /** The ids of the erasures, by MAC. */
  readonly ids: Map<string, string[]>;
}

/**
 * Matching a name costs one MAC per distinct prefix length, regardless of the number of prefixes.
 */
export class PrefixMatcher {
  private readonly byKey = new Map<string, Prefixes>();

  /** @param marks - The marks of each erasure, by its id. */
  constructor(primitives: Primitives, marks: Iterable<readonly [string, Marks]>) {
    for (const [id, { key, macs }] of marks) {
      const prefixes = this.byKey.get(key) ?? {
        key: primitives.mac(Buffer.from(key, "base64")),
        lengths: new Set(),
        ids: new Map(),
      };
      this.byKey.set(key, prefixes);
      for (const [length, mac] of macs) {
        prefixes.lengths.add(length);
        prefixes.ids.getOrInsert(mac, []).push(id);
      }
    }
  }

  /** The ids of the erasures whose prefixes match this name, or null if there are none. */
  match(name: Buffer): Set<string> | null {
    let found: Set<string> | null = null;
    for (const { key, lengths, ids } of this.byKey.values())
      for (const length of lengths) {
        const matching = length <= name.length ? ids.get(macOf(key, name, length)) : undefined;
        if (matching !== undefined) found = new Set([...(found ?? []), ...matching]);
      }
    return found;
  }

  [Symbol.dispose](): void {
    for (const { key } of this.byKey.values()) key.dispose();
  }
}
