/**
 * Finds the counters that are running out, so that the operator can act before they do. See
 * docs/operations/sizing.md#counters.
 * @module
 */
import { keyringShare, keyringShares } from "../../control/keyring-size.ts";
import { epochRotateAt } from "../../control/planning.ts";
import type { ControlState } from "../../control/state.ts";
import { type Databases, keyspaceIdsMax } from "../../state/keyspace/databases.ts";
import type { NearLimit } from "../api/api.ts";

/** True if any node has few epochs left under a key. Key 0 stands for an unencrypted log. */
export function hasFewEpochs({ writers }: ControlState, keyId: number): boolean {
  return writers.values().some(({ dek, lastSeen }) => dek === keyId && lastSeen >= epochRotateAt);
}

export function nearLimits(control: ControlState, { nextId }: Databases): NearLimit[] {
  const activeIds = (["storage", "log"] as const).map((one) => control.active(one)?.id ?? 0);
  const found: (NearLimit | false)[] = [
    keyringShare(control.keys.values()) >= keyringShares.warning && "keyring",
    activeIds.some((keyId) => hasFewEpochs(control, keyId)) && "epochs",
    nextId >= keyspaceIdsMax / 2 && "flushes",
  ];
  return found.filter((one) => one !== false);
}
