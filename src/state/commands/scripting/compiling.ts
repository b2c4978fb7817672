/**
 * Charges for compiling scripts and libraries. The code may be in memory on some replicas and not
 * on others, so the price cannot depend on it. A log entry pays once for each source, as long as
 * the code of its sources is certain to fit into memory.
 * @module
 */
import { type Budget, budgetMax } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { ScriptError } from "../../lua/engine.ts";
import { imageBytes, type MemoryImage } from "../../lua/image.ts";
import { keptBytesMax } from "../../lua/runtime.ts";

/** Bytes of code copied per unit of work. */
const bytesPerUnit = 8;

/**
 * Returns the code of a script or library, and charges the budget for compiling it.
 * @param digest - SHA-1 of the source.
 * @param load - Compiles the source with at most this fuel, or finds its code in memory. Code from
 *   memory costs the same, so an insufficient budget fails in both cases.
 * @throws CommandError if the source is invalid; OverBudget.
 */
export function compiled<Code extends { readonly image: MemoryImage }>(
  budget: Budget,
  digest: string,
  load: (fuel: number, heapBytesMax: number) => Code,
): Code {
  const isPaid = budget.compiled.has(digest);
  const { scale, scriptHeapMax } = budget.memory;
  // Loaded code is kept as a copy of the heap.
  const heapBytesMax = scale < 1 ? scriptHeapMax / 2 : Number.POSITIVE_INFINITY;
  let code: Code;
  try {
    code = load(isPaid ? budgetMax : Math.floor(Math.min(budget.left, budgetMax)), heapBytesMax);
  } catch (error) {
    if (!(error instanceof ScriptError)) throw error;
    budget.pay(error.fuel);
    throw new CommandError(`ERR ${error.message}`);
  }
  if (isPaid) return code;
  const bytes = imageBytes(code.image);
  budget.pay(code.image.fuel + bytes / bytesPerUnit);
  if (budget.compiledBytes + bytes > (keptBytesMax * scale) / 2) budget.forgetCompiled();
  budget.compiled.add(digest);
  budget.compiledBytes += bytes;
  return code;
}
