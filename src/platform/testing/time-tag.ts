/**
 * Makes each unit test of a whole node choose between virtual and real time, so that none depends
 * on the speed of the machine by accident.
 * @module
 */

/** Set by test/support/virtual-time.ts. */
export const runningTest = { lacksTimeTag: false, isVirtual: false };

export function requireTimeTag(): void {
  if (!runningTest.lacksTimeTag) return;
  throw new Error(
    "A unit test that opens a node needs `// @module-tag virtual-time`, or the tag `real-time` " +
      "if it uses sockets, threads or real files (docs/development/testing.md).",
  );
}
