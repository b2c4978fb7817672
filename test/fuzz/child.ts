/**
 * The process with the nodes. It takes one request at a time from the fuzzer, which survives if
 * this process crashes or hangs. With the argument "sanitized", the addon must be the instrumented
 * one.
 * @module
 */
import { readFileSync } from "node:fs";
import { loadNative } from "../../src/platform/native/native.ts";
import { ShortViews } from "../../src/state/commands/short-views.ts";
import type { Finding, Order } from "./steps.ts";
import { Target } from "./target.ts";

ShortViews.poisons = true;

const isSanitized = process.argv[2] === "sanitized";
if (isSanitized) {
  const isLoaded = loadNative() !== null;
  if (!isLoaded || !readFileSync("/proc/self/maps", "latin1").includes("/sanitized/"))
    throw new Error("the addon with sanitizers was not loaded");
}

const answer = (finding: Finding | null): void => void process.send?.({ finding });
let target: Target;

async function follow(order: Order): Promise<void> {
  if (order.kind === "open") {
    // A finding is sent immediately, because the step may never finish after it.
    target = new Target({ ...order, onDisk: isSanitized, found: answer });
    await target.open();
  } else if (order.kind === "close") await target.close();
  else await target.take(order);
  answer(null);
}

// An exception ends the process, and the fuzzer reports it as a crash.
process.on("message", (order: Order) => void follow(order));
process.on("disconnect", () => process.exit());
answer(null);
