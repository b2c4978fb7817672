/**
 * What `cluster recover --lost` learns from the backup before it stops anything. The node repeats
 * the comparison exactly (`backup/write/recovery.ts`), but by then the machine has left its
 * cluster. Hazard: lost machines that are only cut off still have a quorum. To them, the recovered
 * cluster would look like a copy, so both would accept writes from then on.
 * See docs/design/recovery.md#backup-fencing.
 * @module
 */
import { describeAuthor } from "../../backup/read/authorship.ts";
import { findRunningWriter } from "../../backup/write/running-writer.ts";
import { answerMsMax } from "../../backup/write/start.ts";
import { type Reader, readableHeads } from "../../backup/write/writer-epochs.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import type { KeyringFileDocument } from "../../control/document.ts";
import { readKeyringFile } from "../../control/keeper.ts";
import type { Author } from "../../formats/backup/content.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { withinAnswer } from "../../platform/objects/objects.ts";
import { openObjectStore } from "../../platform/objects/open.ts";
import { keepAliveScheduler, keepAliveTime } from "../../platform/process/scheduler.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import type { Settings } from "../../setup/resolve.ts";
import { ClusterKeys } from "../../storage/log/etcd/format/keys.ts";
import { clientOf } from "../admin/target.ts";
import { scanFile } from "../scan.ts";
import { bucketOptionsOf } from "../settings/bucket.ts";
import type { Host } from "./host.ts";
import type { MachineRequest } from "./request.ts";

interface NodeData {
  /** The last log entry that the node has applied. */
  readonly appliedIndex: number;
  readonly hasBackup: boolean;
}

export interface BackupCheckParts {
  /** Opens the store of a stopped member. @throws any startup error. */
  inspectStore(settings: Settings, environment: MachineRequest["environment"]): Promise<NodeData>;
}

const statusMsMax = 5000;

/** @returns null without a backup or a usable keyring file. @throws DESTINATION_*, KEK_*. */
async function withBackup<T>(
  host: Host,
  work: (reader: Omit<Reader, "signal">, own: KeyringFileDocument) => Promise<T>,
): Promise<T | null> {
  const { settings, context } = host;
  if (settings.backup === undefined) return null;
  const objects = openObjectStore(settings.backup, bucketOptionsOf(settings));
  try {
    const own = readKeyringFile(context.disk, settings["data-dir"])?.document;
    if (own === undefined) throw new StrongroomError("SIDECAR_UNREADABLE", "it is missing");
    const primitives = loadPrimitives();
    return await host.withKeks(({ keks }) => work({ objects, primitives, keks }, own));
  } catch (error) {
    // Only the node can rebuild its keyring file.
    if (!isStrongroomError(error) || !error.code.startsWith("SIDECAR_")) throw error;
    host.say(`the backup can be checked only after the node has restarted: ${error.message}`);
    return null;
  } finally {
    objects.close();
  }
}

const isOutage = (error: unknown): error is StrongroomError =>
  isStrongroomError(error) && error.code.startsWith("DESTINATION_");

/** A survivor that was the leader completes the backup when the recovery stops it. */
export const isSurvivor = (
  { address, nodes }: Pick<MemberFile, "address" | "nodes">,
  others: readonly string[],
  nodeId: string,
): boolean => [address, ...others].some((one) => nodes[one] === nodeId);

/**
 * @param survivors - The other machines on which the command runs.
 * @throws RECOVERY_STILL_WRITING, KEK_*.
 */
export async function requireSilentBackup(host: Host, survivors: readonly string[] = []) {
  try {
    const writer = await withBackup(host, (reader, own) => {
      const isRival = ({ historyId, nodeId }: Author): boolean =>
        historyId === own.historyId && !isSurvivor(host.file, survivors, nodeId);
      host.say("checking that no other machine is writing the backup");
      return findRunningWriter(keepAliveTime, reader, isRival);
    });
    if (writer !== null)
      throw new StrongroomError("RECOVERY_STILL_WRITING", describeAuthor(writer));
  } catch (error) {
    if (!isOutage(error)) throw error;
    host.say(`the backup cannot show whether the other machines have stopped: ${error.message}`);
  }
}

export function inspectOwnStore(host: Host, parts: BackupCheckParts): Promise<NodeData> {
  const settings = { ...host.settings, kek: [...host.kekSpecs] };
  return parts.inspectStore(settings, { ...host.request.environment });
}

/**
 * Asks the running node, or else reads its store.
 * @returns the reason if both fail.
 * @throws DATA_DIR_IN_USE if a backup is configured, and the node hangs.
 */
async function nodeDataOf(host: Host, parts: BackupCheckParts) {
  const { context, settings } = host;
  const reason = (error: unknown): StrongroomError => {
    if (!isStrongroomError(error)) throw error;
    return error;
  };
  const ask = async (): Promise<NodeData> => {
    const place = { dataDir: settings["data-dir"], stateDir: settings["state-dir"] };
    const client = await clientOf({ ...context, environment: {} }, place);
    const { appliedIndex, backup } = (await client.status()).node;
    return { appliedIndex, hasBackup: backup !== undefined };
  };
  const running = await withTimeout(keepAliveScheduler, statusMsMax, ask().catch(reason));
  if (running !== undefined && !isStrongroomError(running)) return running;
  host.say(`opening ${settings["data-dir"]}, to compare it with the backup`);
  const stored = await inspectOwnStore(host, parts).catch(reason);
  if (isStrongroomError(stored, "DATA_DIR_IN_USE") && settings.backup !== undefined) {
    const todo = "stop this machine's node, which is not responding, and repeat the command";
    throw new StrongroomError(stored.code, stored.detail, { todo });
  }
  if (isStrongroomError(stored)) host.say(`its data cannot be read yet: ${stored.message}`);
  return stored;
}

/**
 * A member writes an entry to its write-ahead log before it learns that the entry is committed.
 * Clients cannot read uncommitted entries, so this searches the member's files for the key.
 */
export function mayBeInEtcd(
  { context: { disk }, settings, etcdDir, file }: Host,
  index: number,
): boolean {
  const folder = `${etcdDir}/${file.folder}/member`;
  const logs = disk.list(`${folder}/wal`).filter((name) => name.endsWith(".wal"));
  const paths = [...logs.map((name) => `${folder}/wal/${name}`), `${folder}/snap/db`];
  const bytes = new ClusterKeys(settings["etcd-root"]).group(0).entry(index);
  const patterns = [{ text: 1, form: "raw", bytes }];
  return paths.some((path) => disk.status(path) && scanFile(disk, path, patterns).length > 0);
}

const unchecked = (why: string) => new StrongroomError("RECOVERY_BACKUP_UNCHECKED", why);

/**
 * Refuses a recovery that the node would certainly refuse later.
 * @throws RECOVERY_BACKUP_AHEAD, RECOVERY_BACKUP_UNCHECKED, DATA_DIR_IN_USE, KEK_*.
 */
export async function requireCurrentData(host: Host, parts: BackupCheckParts): Promise<void> {
  const { backup } = host.settings;
  if (host.request.options.ignoreBackup === true) return;
  const found = await withBackup(host, async (reader, own) => {
    host.say("comparing this machine's data with the backup");
    const all = await withinAnswer(reader.objects, answerMsMax, (objects, signal) =>
      readableHeads({ ...reader, objects, signal }, 0),
    );
    return { heads: all.filter(({ header }) => own.cluster.equals(header.database)), own };
  }).catch((error) => {
    throw isOutage(error) ? unchecked(error.message) : error;
  });
  if (backup === undefined || found?.heads.length === 0) {
    const data = await nodeDataOf(host, parts);
    if (isStrongroomError(data) || !data.hasBackup) return;
    throw unchecked(backup ? `${backup} has no timeline of this cluster` : "--backup is not set");
  }
  if (found === null) return;
  const { historyId, generation } = found.own;
  // The timeline of an earlier drill may have more entries.
  const [newest] = found.heads
    .filter(({ author }) => author.historyId === historyId && author.generation >= generation)
    .sort((one, other) => other.content.timeMs - one.content.timeMs);
  if (historyId === "" || newest === undefined) return;
  const { lastIndex, timeMs } = newest.content;
  if (mayBeInEtcd(host, lastIndex)) return;
  const data = await nodeDataOf(host, parts);
  if (isStrongroomError(data) || data.appliedIndex >= lastIndex) return;
  const detail =
    `timeline ${newest.header.timeline} ends with entry ${lastIndex} at ` +
    `${new Date(timeMs).toISOString()}, and this machine's node has entry ${data.appliedIndex}`;
  const facts = { timeline: newest.header.timeline };
  throw new StrongroomError("RECOVERY_BACKUP_AHEAD", detail, { facts });
}
