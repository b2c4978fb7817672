/**
 * Counts the bytes of new Buffers, and of strings that are created from Buffers. V8 has no counter
 * of allocations, and the size of the heap depends on when it was collected. The arena of the cache
 * grows in large steps, so its `allocUnsafeSlow` does not count.
 * @module
 */

type Maker = (this: unknown, ...args: unknown[]) => { readonly length: number };

const makers: readonly (readonly [owner: object, name: string])[] = [
  [Buffer, "alloc"],
  [Buffer, "allocUnsafe"],
  [Buffer, "from"],
  [Buffer, "concat"],
  [Buffer.prototype, "toString"],
];

let bytes = 0;
/** Some of these functions call others. */
let depth = 0;

function counting(make: Maker): Maker {
  return function (...args) {
    depth++;
    try {
      const made = make.apply(this, args);
      // A Buffer from an ArrayBuffer is a view.
      if (depth === 1 && !(args[0] instanceof ArrayBuffer)) bytes += made.length;
      return made;
    } finally {
      depth--;
    }
  };
}

const replacements = makers.map(([owner, name]) => {
  const plain: Maker = Reflect.get(owner, name);
  return { owner, name, plain, counted: counting(plain) };
});

/** @returns the bytes that `work` has allocated. */
export function allocatedBy(work: () => void): number {
  bytes = 0;
  depth = 0;
  for (const { owner, name, counted } of replacements) Reflect.set(owner, name, counted);
  try {
    work();
  } finally {
    for (const { owner, name, plain } of replacements) Reflect.set(owner, name, plain);
  }
  return bytes;
}
