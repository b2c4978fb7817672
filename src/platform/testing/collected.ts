/**
 * Test helper: finds out whether anything still refers to an object.
 * @module
 */
import { setImmediate as immediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** True if a full garbage collection frees the object. */
export async function isCollected(reference: WeakRef<object>): Promise<boolean> {
  // A weak reference keeps its target until the end of the current task.
  await immediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  return reference.deref() === undefined;
}
