/**
 * Issues a group's certificates in the order of their cycles. Each statement contains the hash of
 * the previous one. The signing key is derived from the active peer key, which cycles do not
 * change. When `keys rotate peer` or `keys lockout` replaces it, the hashes link the certificates
 * under the new key to those under the old one.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { Signer } from "../../crypto/signature.ts";
import { opaqueSince } from "../../replica/keystate/old-format.ts";
import type { CycleRow } from "../../replica/shared/erasure-rows.ts";
import { readFormerGroups, readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { hasUnknownBackup } from "../backup-keys.ts";
import type { OldBackups } from "./backups.ts";
import { type Statement, signedBytes, signStatement } from "./certificate.ts";
import { plaintextCopies } from "./copies.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { cleanedCycle } from "./own-etcd.ts";
import { allGroups, ownGroup } from "./peers.ts";
import { etcdFiles } from "./remains.ts";
import { joinSlots, servedSlots } from "./slots.ts";
import { changeRows } from "./writes.ts";

/** Certificates beyond this number are deleted, together with their erasures. */
const certificatesMax = 1000;
/** The maximum number of rows that one write deletes. */
const deletedRowsMax = 200;

const timeOf = (ms: number): string => new Date(ms).toISOString();

/** Null for a database without encryption. */
export function signerOf({ control, node }: ErasureReplica): Signer | null {
  const key = control.active("peer");
  return key === null ? null : new Signer(node.keystore.macKey(key.id, "certificate"));
}

/** The public keys of the stored certificates, newest first. */
export function usedPublicKeys({ erasures }: ErasureReplica): string[] {
  const rows = erasures.list("certificate").sort((one, other) => other.number - one.number);
  return [...new Set(rows.map(({ text }) => (JSON.parse(text) as Statement).publicKey))];
}

export function lastCertificate({ erasures }: ErasureReplica) {
  const waiting = erasures.list("ended").map(({ number }) => number);
  const cycle = erasures.get("cycle");
  const next = cycle === null ? 1 : cycle.number + Number(cycle.step === "done");
  return erasures.get("certificate", Math.min(next, ...waiting) - 1);
}

const watchFilter =
  "the WATCH filter, which keeps ten bits of a hash of erased key names: this erasure began " +
  "below feature level 3, and the files of the lower levels show these bits without a key";

function uncheckedOf(replica: ErasureReplica, cycle: CycleRow): string[] {
  const { cluster } = replica;
  return [
    ...(hasUnknownBackup(replica) ? ["the backup: the leader runs without --backup"] : []),
    ...(cluster === null || cleanedCycle(replica) >= cycle.number ? [] : [etcdFiles]),
    ...(opaqueSince(replica.control) > cycle.index ? [watchFilter] : []),
    ...plaintextCopies(replica),
    "freed blocks of disks, snapshots of volumes, and copies of data directories",
    "audit logs, in which someone with the database's keys can confirm a guessed key name",
    ...(replica.backup === null ? [] : ["copies of the backup, such as a replicated bucket"]),
    "standbys, exports, and the memory of processes",
  ];
}

/** Divides the groups of an erasure. One that has been removed will never sign its statement. */
function groupsToday(replica: ErasureReplica, groups: readonly number[]) {
  const { rows } = replica.engine.slots;
  const listed = readGroupList(rows);
  const former = [...readFormerGroups(rows).values()];
  const own = ownGroup(replica);
  // The data has left the cluster of this erasure, in which it may have had another number.
  if (
    former.length > 0 &&
    groups.some((group) => !listed.has(group) && !allGroups(replica).includes(group))
  )
    return { left: [own], removed: groups.filter((group) => former.includes(group)) };
  const removed = groups.filter((group) => listed.get(group)?.removed);
  return { left: groups.filter((group) => !removed.includes(group)), removed };
}

function factsOf(replica: ErasureReplica, cycle: CycleRow): Omit<Statement, "publicKey"> {
  const { erasures, node, backup } = replica;
  const last = erasures.get("certificate", cycle.number - 1);
  const isRetired = (id: number) =>
    (replica.control.keys.get(id)?.state ?? "retired") === "retired";
  assert(cycle.step === "done", "a certificate for an unfinished cycle");
  assert(cycle.keys.every(isRetired), "a certificate for a key that is not retired");
  assert(last !== null || cycle.number === 1, "a gap in the chain of certificates");
  const previous =
    last === null ? null : node.primitives.sha256(signedBytes(JSON.parse(last.text)));
  const covered = erasures.list("erasure").filter((one) => one.cycle === cycle.number);
  const removed = [
    ...new Set(covered.flatMap(({ groups }) => groupsToday(replica, groups).removed)),
  ];
  const checked = new Set(cycle.nodes.map(({ nodeId }) => nodeId));
  return {
    group: ownGroup(replica),
    groups: allGroups(replica),
    databaseId: node.keeper.document.cluster.toString("hex"),
    cycle: cycle.number,
    deletedBefore: timeOf(cycle.beganMs),
    logIndex: cycle.index,
    issued: timeOf(node.clock.nowMs()),
    erasures: covered.map(({ id, requestedMs, keys, groups, slots }) => {
      // Slots that arrived later were searched by their former group, or were lost with it.
      const all = joinSlots([slots, servedSlots(replica)]);
      const { left } = groupsToday(replica, groups);
      return { id, requested: timeOf(requestedMs), keys, groups: left, slots: all };
    }),
    retiredKeys: cycle.keys,
    nodes: cycle.nodes,
    removedNodes: Object.values(cycle.holders).filter((name) => !checked.has(name)),
    oldestBackup: backup === null ? null : timeOf(backup.status().oldestMs),
    keksToDestroy: cycle.keks,
    unchecked: [
      ...removed.map((group) => `the files of group ${group}, which has been removed`),
      ...uncheckedOf(replica, cycle),
    ],
    previous: previous?.toString("hex") ?? null,
  };
}

/** Deletes the marks that no restore needs, and the rows of old certificates and their erasures. */
async function forgetOld(replica: ErasureReplica, newest: number): Promise<void> {
  const { erasures } = replica;
  const isOld = (number: number): boolean => number > 0 && number <= newest - certificatesMax;
  const isUnneeded = (id: string): boolean => {
    const { cycle = 0 } = erasures.get("erasure", id) ?? {};
    return isOld(cycle) || (cycle > 0 && cycle <= newest && !hasUnknownBackup(replica));
  };
  const steps = [
    ...[...erasures.all("marks")].flatMap(([id, row]) =>
      isUnneeded(id) ? erasures.step("marks", id, row, null) : [],
    ),
    ...erasures
      .list("erasure")
      .flatMap((row) => (isOld(row.cycle) ? erasures.step("erasure", row.id, row, null) : [])),
    ...erasures
      .list("certificate")
      .flatMap((row) =>
        isOld(row.number) ? erasures.step("certificate", row.number, row, null) : [],
      ),
  ];
  while (steps.length > 0) await changeRows(replica, ...steps.splice(0, deletedRowsMax));
}

/** Certifies each finished cycle, once no backup contains its deleted data. */
export async function certify(replica: ErasureReplica, backups: OldBackups): Promise<void> {
  const { erasures, node } = replica;
  for (const cycle of erasures.list("ended").sort((one, other) => one.number - other.number)) {
    if (!(await backups.areGone(cycle))) return;
    const { number, beganMs } = cycle;
    const signer = signerOf(replica);
    assert(signer !== null, "a cycle in a database without encryption");
    const statement = signStatement(factsOf(replica, cycle), signer);
    const row = { number, beganMs, text: JSON.stringify(statement) };
    const steps = [
      erasures.step("ended", number, cycle, null),
      erasures.step("certificate", number, null, row),
    ];
    if (!(await changeRows(replica, ...steps))) return;
    const sha256 = node.primitives.sha256(signedBytes(statement)).toString("hex");
    node.audit.note({ event: "erasure", what: "certificate", detail: { cycle: number, sha256 } });
    await forgetOld(replica, number);
  }
}
