/**
 * Requests short scheduler time slices. A thread that has just been woken waits until the running
 * thread has used its time slice, a few milliseconds. A thread that requests a shorter slice for
 * itself runs earlier, without a larger share of the CPU (EEVDF scheduler, Linux 6.12 and later:
 * sched_setattr(2), sched_runtime).
 * @module
 */
import { readdirSync, readFileSync } from "node:fs";
import { loadNative, type NativeAddon } from "../native/native.ts";

/** The kernel accepts 100 µs to 100 ms. */
const sliceNanoseconds = 150_000;
const threads = "/proc/self/task";
/** Name of the libuv threads that write files, in libuv 1.50 and later. */
const poolName = "libuv-worker";

/**
 * Lets the main thread and the threads that write the log run soon after they are woken. If this is
 * unsupported or not permitted, only latency is affected.
 * @returns the number of threads that have short time slices.
 */
export function requestShortTimeSlices(native: NativeAddon | null = loadNative()): number {
  if (native === null) return 0;
  let count = 0;
  try {
    for (const name of readdirSync(threads)) {
      const thread = Number(name);
      const waited =
        thread === process.pid ||
        readFileSync(`${threads}/${name}/comm`, "latin1").trim() === poolName;
      if (waited && native.setSlice(thread, sliceNanoseconds) === sliceNanoseconds) count++;
    }
  } catch {
    // There is no /proc, or a thread has exited in the meantime.
  }
  return count;
}
