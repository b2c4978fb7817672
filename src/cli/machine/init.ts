/**
 * The checks of `cluster init`, and the first member file. Hazard: a second etcd for data that
 * already belongs to a cluster would give the database two histories.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { memberFilePath, wrapSecret } from "../../cluster/machines/member-file.ts";
import { type Kek, unwrapAll, wrappedDeks } from "../../control/deks.ts";
import { firstGeneration, type KeyringFileDocument } from "../../control/document.ts";
import { checkFlag } from "../../control/guards.ts";
import { readKeyringFile } from "../../control/keeper.ts";
import { type KekWaiting, waitForKek } from "../../crypto/kek/kek-retry.ts";
import { hasOwnLog, isMember, refuseUnfinished } from "../../node/directory-kind.ts";
import { requireNeverUsed } from "../../node/known-database.ts";
import { foreignNames, holdsData } from "../../replica/files/data-directory.ts";
import { isDisposable } from "../context.ts";
import { defaultKeyFile } from "../key-file.ts";
import { newKeyAdvice } from "../serve/banner.ts";
import { lockForReading } from "../verify/lock.ts";
import type { Host } from "./host.ts";
import { requireListeners } from "./listeners.ts";

/**
 * @returns the unverified keyring of the stopped node, or null for an empty directory.
 * @throws DATA_DIR_*, RESTORE_UNFINISHED, SIDECAR_*.
 */
export function inspectData({ context: { disk }, settings }: Host): KeyringFileDocument | null {
  const dataDir = settings["data-dir"];
  if (disk.status(dataDir) === null) return null;
  const lock = lockForReading(disk, dataDir);
  if (lock === null) throw new StrongroomError("DATA_DIR_IN_USE");
  lock.release();
  refuseUnfinished(disk, dataDir);
  const found = readKeyringFile(disk, dataDir);
  if (found !== null) return found.document;
  if (hasOwnLog(disk, dataDir)) throw new StrongroomError("SIDECAR_UNREADABLE", "it is missing");
  if (holdsData(disk, dataDir)) throw new StrongroomError("DATA_DIR_STORE_ONLY", dataDir);
  const foreign = foreignNames(disk, dataDir).length;
  if (foreign > 0) throw new StrongroomError("DATA_DIR_FOREIGN", `${foreign} unknown files`);
  return null;
}

/**
 * Creates an authority. The node later adds the copies of the KEKs that fail now.
 * @throws KEK_* if all of them fail.
 */
export async function newAuthority({ context: { random } }: Host, keks: readonly Kek[]) {
  const etcdId = random.public(16).toString("hex");
  const secret = random.secret(32, "authority");
  const copies = keks.map(async (kek) => [kek.id, await wrapSecret(secret, etcdId, kek)] as const);
  const results = await Promise.allSettled(copies);
  const made = results.flatMap((one) => (one.status === "fulfilled" ? [one.value] : []));
  if (made.length > 0) return { secret, etcdId, wrapped: Object.fromEntries(made) };
  secret.fill(0);
  throw (results[0] as PromiseRejectedResult).reason;
}

/** The KEKs among these that wrap a data key. @throws KEK_* unless they open all data keys. */
export async function keksOfData(
  { keys, cluster }: KeyringFileDocument,
  keks: readonly Kek[],
  waiting: KekWaiting,
) {
  const deks = wrappedDeks(keys);
  const opened = await unwrapAll(deks, cluster, keks, (unwrap) => waitForKek(unwrap, waiting));
  for (const { raw } of opened) raw.fill(0);
  const used = deks.flatMap(({ wrappedKeys }) => wrappedKeys.map(({ kekId }) => kekId));
  return keks.filter(({ id }) => used.includes(id));
}

/** @throws INIT_REFUSED, DATA_DIR_EMPTIED, ENCRYPTION_*, KEK_*, and those of `inspectData`. */
export async function beginInit(host: Host): Promise<void> {
  const { context, settings, request } = host;
  const { "data-dir": dataDir, "state-dir": stateDir } = settings;
  const data = inspectData(host);
  if (data !== null && isMember(context.disk, dataDir, data)) {
    const advice = "use `cluster join --replace`, or run `cluster detach` if that cluster is gone";
    throw new StrongroomError("INIT_REFUSED", `it already belongs to one: ${advice}`);
  }
  if (host.folders.length > 0)
    throw new StrongroomError("INIT_REFUSED", `${host.etcdDir} has the files of an earlier etcd`);
  const places = { dataDir, stateDir, isDisposable: isDisposable(context, dataDir) };
  if (data === null) requireNeverUsed(context.disk, places);
  else checkFlag("on", data);
  await requireListeners(host);
  if (request.options.defaultKeyFile === true && settings.kek.length === 0) {
    const key = defaultKeyFile(context, places);
    if (key.made) for (const line of newKeyAdvice(key.path)) context.out(line);
  }
  const { secret, ...authority } = await host.withKeks(async ({ keks }, waiting) =>
    newAuthority(host, data === null ? keks : await keksOfData(data, keks, waiting)),
  );
  host.create(
    { state: "init", ...authority, clusterId: data?.cluster.toString("hex") ?? "" },
    secret,
  );
  host.say(data === null ? "creating a new cluster" : `converting the single node in ${dataDir}`);
}

/** A new database may so far exist only in etcd, so no recovery could continue it. */
export function refuseUnfinishedCreation({ file, etcdDir, settings }: Host): void {
  if (file.state !== "init" || file.clusterId !== "") return;
  const todo =
    `finish it with \`strongroom cluster init\` at that address; to start over instead, move ` +
    `${settings["data-dir"]} and ${etcdDir} aside, and run \`strongroom forget\` first`;
  const detail = `\`cluster init\` was interrupted at ${file.address}`;
  throw new StrongroomError("CONFIG_INVALID", detail, { todo });
}

/**
 * Lets an interrupted `cluster init` continue at another address, with a new etcd. Once the data is
 * that of a member, it may depend on the first etcd, and `cluster recover` moves the machine.
 * @throws CONFIG_INVALID, and the errors of `inspectData`.
 */
export function moveInit(host: Host): void {
  const { address, flags } = host.own;
  if (host.file.state !== "init" || host.file.address === address) return;
  const data = inspectData(host);
  if (data !== null && isMember(host.context.disk, host.settings["data-dir"], data))
    refuseUnfinishedCreation(host);
  else host.update({ address, flags, memberId: "", voters: [address], nodes: {} });
}

/** After a failure that has not converted the data, `serve` must start a single node as before. */
export function undoInit(host: Host): void {
  const { disk } = host.context;
  if (host.file.state !== "init") return;
  const found = readKeyringFile(disk, host.settings["data-dir"]);
  if (found !== null && found.document.generation >= firstGeneration) return;
  host.update({ memberId: "" });
  host.remove(host.file.folder);
  disk.unlink(memberFilePath(host.etcdDir));
}

/** If a new database finds its backup in use, the cluster probably exists already. */
export function withJoinAdvice({ file }: Host, error: unknown): unknown {
  const isNew = file.state === "init" && file.clusterId === "";
  if (!isNew || !isStrongroomError(error, "BACKUP_AHEAD")) return error;
  const advice = "if another machine has already run `cluster init`, use `cluster join` here";
  return new StrongroomError("BACKUP_AHEAD", `${error.detail}; ${advice}`);
}
