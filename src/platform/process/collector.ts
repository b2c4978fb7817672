/**
 * Runs V8's garbage collector when the process is about to exceed a size limit. Use this only in a
 * program that owns its process.
 * @module
 */
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { Collector } from "../../base/garbage.ts";

/** @param residentBytesMax - Below this resident size, nothing is collected. */
export function collectorAbove(residentBytesMax: number): Collector {
  let collect: (() => void) | undefined;
  return (bytes) => {
    if (process.memoryUsage.rss() + bytes <= residentBytesMax) return false;
    if (collect === undefined) {
      setFlagsFromString("--expose-gc");
      collect = runInNewContext("gc") as () => void;
    }
    collect();
    // Another thread frees the buffers. The second collection waits for it.
    collect();
    return true;
  };
}
