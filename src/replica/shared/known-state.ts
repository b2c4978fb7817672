/**
 * Keeps the last `KnownState` of a replica while its successor catches up. Hazard: the clients of a
 * member stay connected while it replaces its store, and an empty store looks like a new database.
 * See docs/architecture.md#the-state-of-a-replica.
 * @module
 */
import type { KnownState } from "../api/settings-api.ts";

/** Copies the values, so that the closed replica and its cache can be freed. */
export function copyKnown(known: KnownState, settingNames: readonly string[]): KnownState {
  const { slots, identity, databaseCount, sharedSettings } = known;
  const values = new Map(settingNames.map((name) => [name, sharedSettings.get(name)]));
  return {
    slots: { table: slots.table, text: slots.text },
    identity: { isClusterEnabled: identity.isClusterEnabled },
    databaseCount,
    sharedSettings: readerOf(values),
  };
}

function readerOf(values: ReadonlyMap<string, string>): KnownState["sharedSettings"] {
  return { get: (name) => values.get(name) as string };
}
