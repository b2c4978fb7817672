/**
 * A destination whose timelines take longer to read than a running writer's head stays recent.
 * @module
 */
import { vi } from "vitest";
import { MemoryObjects } from "../../../platform/testing/memory-objects.ts";
import { pause } from "../../../platform/testing/wait.ts";

const idPrefix = "f".repeat(28);

/** Adds empty timelines that are read last, in this time. Dispose of the result afterwards. */
export function addSlowTimelines({ objects }: MemoryObjects, seconds: number): Disposable {
  // Eight are read at once.
  for (let n = 0; n < 2 * seconds; n++)
    objects.set(`0/${idPrefix}${1000 + n}/other`, Buffer.alloc(0));
  const { list } = MemoryObjects.prototype;
  const spy = vi.spyOn(MemoryObjects.prototype, "list");
  return spy.mockImplementation(async function (this: MemoryObjects, prefix, options) {
    if (prefix.includes(idPrefix)) await pause(4000);
    return list.call(this, prefix, options);
  });
}
