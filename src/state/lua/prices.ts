/**
 * The fuel that a script pays for work outside its own instructions. Like the costs in
 * `keyspace/budget.ts`, it is part of the log format, so a change needs a new feature level.
 * @module
 */

export const luaPrice = {
  /** Starting a run or a compilation, excluding the cost of copying the memory. */
  beginning: 500,
  /** Creating a new instance after a script has crashed or used a lot of memory. */
  renewal: 1_000_000,
  /** The number of bytes that can be copied for one unit. */
  bytesPerUnit: 64,
  /** Raising a Lua error, which throws a JavaScript exception. */
  longJump: 800,
  /** Decoding one byte of a JSON text. */
  jsonByte: 2,
  jsonEscape: 10,
  structItem: 10,
  /** Encoding a value as JSON or MessagePack, or decoding one from MessagePack. */
  codedValue: 20,
} as const;
