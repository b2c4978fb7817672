/**
 * Refuses a store that lacks a capability that nodes rely on.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Store } from "./store.ts";

/**
 * @throws STORE_CONTROL_UNSUPPORTED unless control records are committed with the applied index.
 */
export function requireDurableControl<T extends Store>(store: T): T {
  if (!store.capabilities.durableControl) throw new StrongroomError("STORE_CONTROL_UNSUPPORTED");
  return store;
}
