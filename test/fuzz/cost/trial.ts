/**
 * Decides whether the cost of a request is in proportion to what the budget has charged, and
 * whether its memory fits into containers of 1 GiB and of 192 MiB.
 * @module
 */
import { budgetMax } from "../../../src/state/keyspace/budget.ts";
import { type Cost, probing, withMemory } from "./bench.ts";
import { GrowthProbe } from "./growth.ts";

/**
 * A unit stands for 5 ns, or for 16 copied bytes. Shorter and smaller requests are not evaluated.
 */
const limits = { budgets: 1.1, nsPerUnit: 100, cpuMs: 30, bytesPerUnit: 40, bytes: 12e6 };
/**
 * The CPU time of a request includes compilation and garbage collection, so an excess must be
 * reproducible.
 */
const attempts = 3;
/**
 * The memory that a request and its background work may hold at once, whatever they pay. It leaves
 * some room above the largest limit of a node with 1 GiB, which is that of its indexes.
 */
const heldBytesMax = 320 << 20;
/** The same for the smallest container, in which a request's limits are 8 MiB each. */
const smallest = { memoryBytes: 192 << 20, heldBytesMax: 32 << 20 };
/** A request that holds this much with the small budget of a trial is repeated with a full one. */
const suspectBytes = 16 << 20;

export interface Finding {
  readonly kind: "above budget" | "unpaid allocation" | "unpaid time" | "too much memory";
  readonly detail: string;
}

/** One request on fresh data. */
export interface Trial {
  readonly name: string;
  /** Units that the request may use. */
  readonly unitsMax: number;
  /** @param budget - Replaces the small budget of the trial. */
  run(budget?: number): Cost;
}

function holdsMoreThan(bytesMax: number, run: () => Cost): boolean {
  const probe = new GrowthProbe(bytesMax, "live");
  probing(probe, run);
  return probe.isExceeded;
}

/**
 * @param judgesTime - False: the result does not depend on the machine.
 * @param shrinks - True if the log entry carries all limits of the trial.
 */
export function judge(
  { name, unitsMax, run }: Trial,
  judgesTime = true,
  shrinks = false,
): Finding | null {
  const screening = new GrowthProbe(suspectBytes, "with garbage");
  const first = probing(screening, run);
  const { allocatedBytes, backgroundUnits = 0 } = first;
  const units = first.units + backgroundUnits;
  const found = (kind: Finding["kind"], cost: string): Finding => ({
    kind,
    detail: `${cost} for ${Math.round(units)} units: ${name}`,
  });
  if (first.units > limits.budgets * unitsMax)
    return found("above budget", `a budget of ${unitsMax}`);
  if (allocatedBytes > Math.max(limits.bytes, units * limits.bytesPerUnit))
    return found("unpaid allocation", `${allocatedBytes} bytes`);
  const isSuspect =
    screening.isExceeded && (unitsMax === budgetMax || holdsMoreThan(suspectBytes, run));
  if (isSuspect && holdsMoreThan(heldBytesMax, () => run(budgetMax)))
    return { kind: "too much memory", detail: `over ${heldBytesMax >> 20} MiB: ${name}` };
  const runSmall = (): Cost => withMemory(smallest.memoryBytes, () => run(budgetMax));
  if (isSuspect && shrinks && holdsMoreThan(smallest.heldBytesMax, runSmall))
    return { kind: "too much memory", detail: `over ${smallest.heldBytesMax >> 20} MiB: ${name}` };
  if (!judgesTime) return null;
  const cpuMsMax = Math.max(limits.cpuMs, (units * limits.nsPerUnit) / 1e6);
  let { cpuMs } = first;
  for (let n = 1; n < attempts && cpuMs > cpuMsMax; n++) cpuMs = Math.min(cpuMs, run().cpuMs);
  return cpuMs > cpuMsMax ? found("unpaid time", `${Math.round(cpuMs)} ms`) : null;
}
