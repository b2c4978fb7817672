/**
 * Decides whether the cost of a request is in proportion to what the budget has charged.
 * @module
 */
import type { Cost } from "./bench.ts";

/**
 * A unit stands for 5 ns, or for 16 copied bytes. Shorter and smaller requests are not evaluated.
 */
const limits = { budgets: 1.1, nsPerUnit: 100, cpuMs: 30, bytesPerUnit: 40, bytes: 12e6 };
/**
 * The CPU time of a request includes compilation and garbage collection, so an excess must be
 * reproducible.
 */
const attempts = 3;

export interface Finding {
  readonly kind: "above budget" | "unpaid allocation" | "unpaid time";
  readonly detail: string;
}

/** One request on fresh data. */
export interface Trial {
  readonly name: string;
  /** Units that the request may use. */
  readonly unitsMax: number;
  run(): Cost;
}

/** @param judgesTime - False: the result does not depend on the machine. */
export function judge({ name, unitsMax, run }: Trial, judgesTime = true): Finding | null {
  const first = run();
  const { units, allocatedBytes } = first;
  const found = (kind: Finding["kind"], cost: string): Finding => ({
    kind,
    detail: `${cost} for ${Math.round(units)} units: ${name}`,
  });
  if (units > limits.budgets * unitsMax) return found("above budget", `a budget of ${unitsMax}`);
  if (allocatedBytes > Math.max(limits.bytes, units * limits.bytesPerUnit))
    return found("unpaid allocation", `${allocatedBytes} bytes`);
  if (!judgesTime) return null;
  const cpuMsMax = Math.max(limits.cpuMs, (units * limits.nsPerUnit) / 1e6);
  let { cpuMs } = first;
  for (let n = 1; n < attempts && cpuMs > cpuMsMax; n++) cpuMs = Math.min(cpuMs, run().cpuMs);
  return cpuMs > cpuMsMax ? found("unpaid time", `${Math.round(cpuMs)} ms`) : null;
}
