/**
 * What an erasure has not reached. Hazard: etcd's files keep old log entries together with their
 * wrapped keys, so a KEK of that time still decrypts erased data. Every report takes this from the
 * certificates, and from the later searches of own-etcd.ts, so that none claims more than they do.
 * See docs/design/keys.md#erasure.
 * @module
 */
import type { Statement } from "./certificate.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { cleanedCycle } from "./own-etcd.ts";

/** Stored certificates are recognized by this text, so it must not change. */
export const etcdFiles = "the files and snapshots of etcd";

interface CertificateRow {
  readonly text: string;
}

/** The summary is refreshed at every tick, and covers up to a thousand certificates. */
const etcdKeks = new WeakMap<CertificateRow, readonly string[]>();

function etcdKeksOf(row: CertificateRow): readonly string[] {
  let kekIds = etcdKeks.get(row);
  if (kekIds === undefined) {
    const { unchecked, keksToDestroy }: Statement = JSON.parse(row.text);
    kekIds = unchecked.includes(etcdFiles) ? keksToDestroy : [];
    etcdKeks.set(row, kekIds);
  }
  return kekIds;
}

/** Implements `ErasureSummary.keksToReplace`. */
export function keksToReplace(replica: ErasureReplica): string[] {
  const { cluster, control, erasures } = replica;
  if (cluster === null) return [];
  const isLeft = ({ number }: { number: number }): boolean => number > cleanedCycle(replica);
  const listed = new Set([
    ...erasures.list("certificate").filter(isLeft).flatMap(etcdKeksOf),
    ...erasures
      .list("ended")
      .filter(isLeft)
      .flatMap(({ keks }) => keks),
  ]);
  if (listed.size === 0) return [];
  const used = new Set<string>();
  for (const { wrappedKeys } of control.keys.values())
    for (const { kekId } of wrappedKeys) used.add(kekId);
  return [...used].filter((kekId) => listed.has(kekId)).sort();
}

/** The places for which a certificate does not vouch. */
export function uncheckedIn(row: CertificateRow | null): string[] {
  if (row === null) return [];
  const { removedNodes, unchecked }: Statement = JSON.parse(row.text);
  const disks = `the disks of removed nodes (${removedNodes.join(", ")})`;
  return [...(removedNodes.length === 0 ? [] : [disks]), ...unchecked];
}
