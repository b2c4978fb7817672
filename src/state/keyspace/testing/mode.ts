/**
 * Sets the execution mode for tests that use a keyspace without an engine.
 * @module
 */
import type { Execution, ModeKind, OuterMode } from "../execution.ts";

const outerModes = new WeakMap<Execution, OuterMode>();

/** Enters a mode that lasts until the next call. */
export function switchMode(
  { execution }: { readonly execution: Execution },
  kind: Exclude<ModeKind, "idle">,
  nowMs = execution.nowMs,
): void {
  const outer = outerModes.get(execution);
  if (outer !== undefined) execution.leave(outer);
  outerModes.set(execution, execution.enter(kind, nowMs));
}
