/**
 * What must hold before a machine joins. Hazards: a machine without one of the KEKs, or with its
 * own backup directory, works until it becomes the leader or the other KEK fails.
 * @module
 */
import { timelinesOf } from "../../backup/read/listing.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { findMachine, requireOtherStore } from "../../cluster/machines/machines.ts";
import type { KeyringFileDocument } from "../../control/document.ts";
import type { Enrollment } from "../../node/enrollment.ts";
import { checkKnown } from "../../node/known-database.ts";
import { within } from "../../platform/objects/objects.ts";
import { openObjectStore } from "../../platform/objects/open.ts";
import {
  isRecovering,
  type MachineStatus,
  type MemberFile,
} from "../../replica/api/machine-api.ts";
import type { Settings } from "../../setup/resolve.ts";
import { machinesMax } from "../../storage/log/etcd/members/plan.ts";
import { bucketOptionsOf } from "../settings/bucket.ts";
import { clusterFull } from "./member.ts";

export function mismatch(detail: string): never {
  throw new StrongroomError("JOIN_MISMATCH", detail);
}

export function unknownMachine(
  name: string,
  machines: readonly Pick<MachineStatus, "address" | "nodeId">[],
): never {
  const names = machines.map(({ address, nodeId }) => `${address} ${nodeId}`.trim());
  throw new StrongroomError(
    "MACHINE_UNKNOWN",
    `${name}; it has ${names.join(", ") || "no others"}`,
  );
}

/**
 * Refuses data with which the node would fail, but only after the member has been replaced.
 * @param former - The member file that this machine had before the command.
 * @throws JOIN_MISMATCH.
 */
export function requireUsableData(
  cluster: Pick<Enrollment, "file" | "generation" | "historyId">,
  data: Pick<KeyringFileDocument, "generation" | "historyId">,
  former: MemberFile | undefined,
  dataDir: string,
): void {
  // A recovery stores entries that are not in the cluster's log. Its higher generation shows that
  // even if the member file is gone.
  const isLater = data.historyId === cluster.historyId && data.generation > cluster.generation;
  if (isRecovering(former) || isLater)
    mismatch(`a recovery has changed this machine's data; to give it up, move ${dataDir} aside`);
  const isOtherEtcd = former !== undefined && former.etcdId !== cluster.file.etcdId;
  if (isOtherEtcd && data.generation >= cluster.generation)
    mismatch("this machine belongs to a cluster that is not older than the token's");
  if (former?.state === "outdated")
    mismatch(`this machine was restored from a copy; move ${dataDir} aside`);
}

interface Candidate {
  readonly address: string;
  /** The value of `--replace`. */
  readonly replace: string | undefined;
  readonly data: Pick<KeyringFileDocument, "nodeId" | "historyId"> | null;
}

/**
 * @returns the machine that the candidate replaces, if any.
 * @throws JOIN_MISMATCH, JOIN_CLUSTER_FULL, MACHINE_UNKNOWN, CLUSTER_LAST_NODE.
 */
export function requirePlace(
  { machines, historyId }: Pick<Enrollment, "machines" | "historyId">,
  { address, replace, data }: Candidate,
): MachineStatus | undefined {
  const old =
    replace === undefined
      ? undefined
      : (findMachine(machines, replace) ?? unknownMachine(replace, machines));
  if (data !== null && data.historyId !== historyId)
    mismatch("the data directory holds another database; use an empty one");
  const kept = machines.filter((one) => one !== old);
  if (kept.some((one) => one.address === address))
    mismatch(`${address} is already a member; add --replace ${address}`);
  const original = machines.find(({ nodeId }) => nodeId === data?.nodeId);
  if (original !== undefined && (original !== old || original.isNodeUp))
    mismatch(`the data directory is a copy of that of ${original.address}; use an empty one`);
  if (kept.length >= machinesMax)
    throw clusterFull(kept.find(({ isVoter, isMemberUp }) => !isVoter && !isMemberUp)?.address);
  const dead = kept.find(({ isVoter, isMemberUp }) => isVoter && !isMemberUp);
  // etcd adds no member while a voter is dead, so of two dead ones, neither can be replaced.
  if (dead !== undefined && old?.isVoter && !old.isMemberUp)
    mismatch(
      `${dead.address} is not responding; start it, or run ` +
        `\`strongroom cluster remove ${dead.address}\``,
    );
  if (dead !== undefined) mismatch(`${dead.address} is not responding; start or replace it first`);
  // A live voter stays until the new node has copied its data.
  const isHandedOver = old?.isVoter && old.isMemberUp && old.hasStore;
  if (old !== undefined && !isHandedOver && old !== original) requireOtherStore(machines, old);
  return old;
}

/**
 * The node refuses another database than the one that the state directory remembers, but it starts
 * only after the machine has been added, and perhaps given a vote.
 * @throws JOIN_MISMATCH, STATE_DIR_UNUSABLE.
 */
export function requireNoOtherDatabase(disk: Disk, own: Settings, clusterId: string): void {
  const { "data-dir": dataDir, "state-dir": stateDir } = own;
  const database = { cluster: Buffer.from(clusterId, "hex"), clear: null };
  try {
    checkKnown(disk, { dataDir, stateDir }, database);
  } catch (error) {
    if (!isStrongroomError(error, "DATA_DIR_EXCHANGED")) throw error;
    const command = `strongroom forget --data-dir ${dataDir} --state-dir ${stateDir}`;
    mismatch(`this machine has held another database; run \`${command}\` as the node's user`);
  }
}

/** @throws JOIN_MISMATCH, DESTINATION_*. */
export async function requireSameBackup({ backup }: Pick<Enrollment, "backup">, own: Settings) {
  if (backup === null && own.backup === undefined) return;
  if (backup === null) mismatch("the cluster has no backup; set --backup on its machines first");
  if (own.backup === undefined) mismatch(`the cluster has a backup; add --backup ${backup.url}`);
  const objects = openObjectStore(own.backup, bucketOptionsOf(own));
  try {
    const found = await within({ url: objects.url, ms: 15_000 }, (signal) =>
      timelinesOf({ objects, signal }, 0),
    );
    if (found.some(({ timeline }) => timeline === backup.timeline)) return;
    if (backup.timeline !== "" || objects.url !== backup.url)
      mismatch(`${objects.url} does not contain the cluster's backup; all machines must share it`);
  } catch (error) {
    // An outage of the bucket must not prevent the replacement of a machine.
    const isOutage = isStrongroomError(error) && error.retryable && backup.url.includes("://");
    if (!isOutage || objects.url !== backup.url) throw error;
  } finally {
    objects.close();
  }
}
