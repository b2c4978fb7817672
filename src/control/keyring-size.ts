/**
 * Measures how full the keyring is. Hazard: etcd refuses a keyring document above 1.5 MiB, and a
 * keyring of `keysMax` rows accepts no key ever again, even after retirements. Proposers therefore
 * stop well before either limit, while retiring keys still makes room. See
 * docs/design/keys.md#key-changes.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { KeyRow } from "./state.ts";

/** As many retired keys again fit beside these, because each takes only `rowBytes`. */
const capacity = { keys: 3000, bytes: 2 ** 20 } as const;
/** Upper bounds for the JSON around a key, and around one wrapped copy. */
const rowBytes = 160;
const copyBytes = 70;

/** The share of the capacity from which `health` warns, and at which each kind of change stops. */
export const keyringShares = {
  warning: 0.5,
  policy: 0.75,
  operator: 0.95,
  /** Erasures, restores, upgrades and changes of KEKs. */
  essential: 1,
} as const;

type Row = Pick<KeyRow, "purpose" | "state" | "wrappedKeys">;

/** The used share of the capacity. Retired storage and log keys give way to new keys. */
export function keyringShare(rows: Iterable<Row>): number {
  let keys = 0;
  let bytes = 0;
  for (const { purpose, state, wrappedKeys } of rows) {
    if (state === "retired" && purpose !== "peer") continue;
    keys++;
    bytes += rowBytes;
    for (const copy of wrappedKeys)
      bytes += copyBytes + copy.kekId.length + 4 * Math.ceil(copy.bytes.length / 3);
  }
  return Math.max(keys / capacity.keys, bytes / capacity.bytes);
}

/** @throws CONTROL_KEYRING_FULL. */
export function requireKeyringShare(share: number, shareMax: number): void {
  if (share < shareMax) return;
  const detail = `${Math.floor(100 * share)} % full, and this change stops at ${100 * shareMax} %`;
  throw new StrongroomError("CONTROL_KEYRING_FULL", detail);
}
