/**
 * The slots that the groups have published in the directory, as a recovery sees them. Hazard: two
 * groups may be recovered at the same time, from data in which both own a slot. Each therefore
 * publishes its slots before it opens its log, on the condition that no group has published any
 * since they were compared. See docs/design/groups.md#the-directory-etcd.
 * @module
 */
import { isStrongroomError } from "../../../../base/errors.ts";
import { parseSlots, slotCount } from "../../../../base/slots.ts";
import type { SlotClaim } from "../../cluster-directory.ts";
import type { EtcdTransaction } from "../client/requests.ts";
import type { KeyValue, TransactionResult } from "../client/responses.ts";
import type { ClusterKeys } from "../format/keys.ts";

type Transact = (transaction: EtcdTransaction) => Promise<TransactionResult>;

/** Exceeds the longest text representation of a set of slots. */
const slotsBytesMax = 6 * slotCount;

export const noSlots = (): Uint8Array => new Uint8Array(slotCount);

/** A value that was not written by a node contains no slots. */
export function slotsIn(value: Buffer): Uint8Array {
  try {
    return value.length > slotsBytesMax ? noSlots() : parseSlots(value.toString());
  } catch (error) {
    if (!isStrongroomError(error, "FORMAT_RANGE")) throw error;
    return noSlots();
  }
}

/** Null for a group that has been removed, or for a key that no node would write. */
async function claimIn(transact: Transact, keys: ClusterKeys, written: KeyValue) {
  const group = keys.groupIn(written.key);
  if (group === null) return null;
  const home = keys.group(group);
  const names = [keys.removalOf(group), home.lost, home.keyring, keys.copyOf(group).keyring];
  const { ranges } = await transact({ success: names.map((key) => ({ kind: "get", key })) });
  const [removed, lost, document, copy] = ranges.map(({ found }) => found.at(0));
  if (removed !== undefined) return null;
  // A group that has moved away leaves a closed log behind, with an older document.
  const isAtHome = document !== undefined && copy?.value.equals(document.value) === true;
  const awaitsRecovery = isAtHome && (lost?.modRevision ?? 0) > written.modRevision;
  return { group, slots: slotsIn(written.value), awaitsRecovery } satisfies SlotClaim;
}

/** See `GroupDirectory.claimSlots`. */
export async function claimSlots(
  transact: Transact,
  keys: ClusterKeys,
  group: number,
  choose: (claims: readonly SlotClaim[]) => string,
): Promise<boolean> {
  const { ranges, revision } = await transact({ success: [{ kind: "get", ...keys.slots }] });
  const claims: SlotClaim[] = [];
  for (const written of ranges[0].found) {
    const claim = await claimIn(transact, keys, written);
    if (claim !== null) claims.push(claim);
  }
  const { succeeded } = await transact({
    compare: [{ ...keys.slots, revision: "modified", is: "less", to: revision + 1 }],
    success: [{ kind: "put", key: keys.slotsOf(group), value: Buffer.from(choose(claims)) }],
  });
  return succeeded;
}
