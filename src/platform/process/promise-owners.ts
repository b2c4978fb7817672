/**
 * Carries the owner of asynchronous work across each `await`, so that a job need not mark its own
 * steps. `AsyncLocalStorage` does not fit, because it cannot act when a continuation begins. The
 * hooks affect every promise, so use this only in a program that owns its process.
 * https://nodejs.org/api/v8.html#promise-hooks
 * @module
 */
import { promiseHooks } from "node:v8";
import type { PromiseOwners } from "../../base/ports.ts";

const ownerKey = Symbol("owner");
type OwnedPromise = Promise<unknown> & { [ownerKey]?: unknown };

/** @returns a function that removes the hooks. */
export function followPromises(owners: PromiseOwners): () => void {
  // Continuations do not nest.
  let outer = -1;
  return promiseHooks.createHook({
    init(promise: OwnedPromise) {
      const { owner } = owners;
      if (owner !== null) promise[ownerKey] = owner;
    },
    before(promise: OwnedPromise) {
      const owner = promise[ownerKey];
      if (owner !== undefined) outer = owners.resume(owner);
    },
    after() {
      if (outer >= 0) owners.leave(outer);
      outer = -1;
    },
  }) as () => void;
}
