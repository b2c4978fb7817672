/**
 * `cluster recover --lost` continues the cluster on one survivor. It first moves the writes that
 * only its etcd member has into the node's store, and then starts a new etcd with a new authority.
 * Hazard: the lost machines would form a quorum of their own, so none of them may be running.
 * If several machines have survived, `survivors.ts` chooses one, and the others stay stopped.
 * See docs/operations/recovery.md.
 * @module
 */

import { spawnSync } from "node:child_process";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { othersIn, portsOf } from "../../cluster/machines/addresses.ts";
import { findMachine } from "../../cluster/machines/machines.ts";
import { predecessorsAfter } from "../../cluster/machines/successor.ts";
import { vacancyExchange } from "../../cluster/machines/vacancy.ts";
import type { Kek } from "../../control/deks.ts";
import type { KeyringFileDocument } from "../../control/document.ts";
import type { KekWaiting } from "../../crypto/kek/kek-retry.ts";
import { refuseOwnLog, requireData } from "../../node/directory-kind.ts";
import { askPort, probePort } from "../../platform/net/port-probe.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import { majorityOf } from "../../storage/log/etcd/members/plan.ts";
import { confirmed } from "../admin/call.ts";
import { type BackupCheckParts, requireCurrentData, requireSilentBackup } from "./backup-checks.ts";
import type { Host } from "./host.ts";
import { inspectData, keksOfData, newAuthority, refuseUnfinishedCreation } from "./init.ts";
import { unknownMachine } from "./join-checks.ts";
import { MachineRun, retirementOf } from "./run.ts";
import { requireBestSurvivor } from "./survivors.ts";

const warning =
  "the lost machines must be wiped or stay off, because they would accept writes of their own; " +
  "this machine may lack the last acknowledged writes, or have one that was never acknowledged";

/** @throws RECOVERY_NOT_LOST if the machine responds, unless it has neither a member nor data. */
async function requireGone({ secret, context }: Host, address: string): Promise<void> {
  const ports = portsOf(address);
  const open = (await Promise.all(ports.map((port) => probePort(port)))).indexOf(null);
  if (open < 0) return;
  const { request, reply } = vacancyExchange(secret, address, context.random);
  if ((await askPort(address, request)) !== reply)
    throw new StrongroomError("RECOVERY_NOT_LOST", `${ports[open]} responds`);
}

/** The other machines that `--lost` does not name. @throws MACHINE_UNKNOWN. */
function omittedFrom(file: MemberFile, lost: string): string[] {
  const others = othersIn(file).map((one) => ({ address: one, nodeId: file.nodes[one] ?? "" }));
  const names = lost === "none" ? [] : lost.split(",");
  const named = names.map((name) => findMachine(others, name) ?? unknownMachine(name, others));
  return others.filter((one) => !named.includes(one)).map(({ address }) => address);
}

/** See `Host.fallback`. */
export function fallbackOf(file: MemberFile, lost: string): Host["fallback"] {
  const survivors = isRepeated(file, lost) ? [] : omittedFrom(file, lost);
  const gone = [...othersIn(file), file.address].filter((one) => !survivors.includes(one));
  return survivors.length === 0 ? null : { survivors, lost: gone.join() };
}

/** @returns the other survivors to compare with. @throws MACHINE_UNKNOWN, RECOVERY_NOT_LOST. */
export async function requireLost(host: Host, lost: string): Promise<string[]> {
  const { file, own } = host;
  const omitted = omittedFrom(file, lost);
  const votes = [file.address, ...omitted].filter((one) => file.voters.includes(one)).length;
  if (omitted.length > 0 && votes >= majorityOf(file.voters.length))
    throw new StrongroomError("RECOVERY_NOT_LOST", `--lost does not name ${omitted.join(", ")}`);
  // Once the salvage has begun, this machine has been chosen, and the others have stopped.
  const survivors = file.state === "salvage" ? [] : omitted;
  // This machine's address differs from that in the file if it has moved, or is a copy.
  const asked = [file.address, ...othersIn(file)].filter(
    (one) => one !== own.address && !survivors.includes(one),
  );
  await Promise.all(asked.map((address) => requireGone(host, address)));
  return survivors;
}

/** True if the same command has already created the new etcd. */
const isRepeated = (file: MemberFile, lost: string): boolean =>
  file.state === "renew" || (file.lost === lost && lost !== "none" && othersIn(file).length === 0);

/** Changes nothing, and leaves a running node alone. @returns the result of `requireLost`. */
async function check(
  host: Host,
  program: string,
  lost: string,
  parts: BackupCheckParts,
): Promise<string[]> {
  const file = await host.open();
  if (file === null) {
    const advice = "without it, run `cluster detach` and `cluster init` on the newest data";
    throw new StrongroomError("CONFIG_INVALID", `${host.etcdDir} has no member file; ${advice}`);
  }
  // Only the operator can know that the supposed successor was a copy.
  const isSuperseded = file.state === "superseded" && host.request.options.ignoreBackup !== true;
  if (file.state === "removed" || isSuperseded) throw retirementOf(host);
  refuseUnfinishedCreation(host);
  requireData(host.context.disk, host.settings["data-dir"]);
  refuseOwnLog(host.context.disk, host.settings["data-dir"]);
  const { stderr } = spawnSync(program, ["salvage"], { env: {}, encoding: "utf8" });
  if (!stderr.includes("usage: etcd salvage"))
    throw new StrongroomError("ETCD_PROGRAM_MISSING", `${program} lacks the command \`salvage\``);
  // During an interruption, the others may have returned or been recovered, and accepted writes.
  await Promise.all((file.abandoned ?? []).map((address) => requireGone(host, address)));
  const survivors = isRepeated(file, lost) ? [] : await requireLost(host, lost);
  confirmed(host.request.options, warning);
  if (isRepeated(file, lost)) return [];
  if (file.voters.some((one) => one !== file.address)) await requireSilentBackup(host, survivors);
  // An interrupted salvage may have put entries into the backup that are only in its copy of etcd.
  if (file.state !== "salvage" && survivors.length === 0) await requireCurrentData(host, parts);
  return survivors;
}

/** Lets the node recover the log and stop, without admitting clients. */
async function recoverLog(host: Host, program: string, hasWaited: boolean): Promise<void> {
  const run = new MachineRun(host, program, hasWaited);
  await run.run();
  // A node that is stopped while it waits also exits with status 0, but has flushed nothing.
  if (!run.node.isReady || run.node.status !== 0) throw new StrongroomError("RECOVERY_UNFINISHED");
}

/** @returns false if this machine has no usable etcd files. */
async function salvage(host: Host, program: string): Promise<boolean> {
  if (!host.hasEtcdFiles()) return false;
  host.say("saving the writes that only this machine's etcd member has");
  try {
    await recoverLog(host, program, false);
    return true;
  } catch (error) {
    if (!isStrongroomError(error) || error.facts.isLearner !== true) throw error;
    host.say("this machine's etcd member had not received the log, so only its node has data");
    return false;
  }
}

/** Without a keyring file, which only the node can rebuild, the member file names the KEKs. */
async function keksInUse(host: Host, keks: readonly Kek[], waiting: KekWaiting): Promise<Kek[]> {
  try {
    return await keksOfData(inspectData(host) as KeyringFileDocument, keks, waiting);
  } catch (error) {
    if (!isStrongroomError(error, "DATA_DIR_STORE_ONLY", "SIDECAR_UNREADABLE", "SIDECAR_TAMPERED"))
      throw error;
    return keks.filter(({ id }) => Object.hasOwn(host.file.wrapped, id));
  }
}

/** Leaves the member file open. @throws RECOVERY_*, CONFIRMATION_MISSING, and startup errors. */
export async function recoverMachine(
  host: Host,
  program: string,
  parts: BackupCheckParts,
): Promise<void> {
  const lost = String(host.request.options.lost);
  const survivors = await check(host, program, lost, parts);
  await host.claim(!isRepeated(host.file, lost));
  await host.holdPorts();
  await host.requireOwnAddress();
  await host.open();
  host.fallback = fallbackOf(host.file, lost);
  if (survivors.length > 0) {
    await requireBestSurvivor(host, survivors, parts);
    await requireCurrentData(host, parts);
  }
  let hasWaited = false;
  if (!isRepeated(host.file, lost)) {
    const { file, own } = host;
    const moved = (all: readonly string[]) =>
      all.map((one) => (one === file.address ? own.address : one));
    const place = { address: own.address, flags: own.flags };
    host.update({
      state: "salvage",
      ...place,
      voters: moved(file.voters),
      learners: moved(file.learners),
    });
    hasWaited = await salvage(host, program);
    const { secret, ...authority } = await host.withKeks(async ({ keks }, waiting) =>
      newAuthority(host, await keksInUse(host, keks, waiting)),
    );
    const origin = { clusterId: file.clusterId, predecessors: predecessorsAfter(host, secret) };
    const abandoned = othersIn(file).filter((one) => one !== own.address);
    host.create({ state: "renew", ...authority, ...origin, lost, abandoned }, secret);
  }
  if (host.file.state !== "renew") return;
  host.say("starting a new etcd, with a new certificate authority");
  await recoverLog(host, program, hasWaited);
  host.fallback = null;
  // Nothing has stopped machines that returned in the meantime, because the recovery could fail.
  if (host.file.lost !== "none") await requireSilentBackup(host);
  host.update({ state: "member", abandoned: undefined });
  host.say(`recovered; ${warning}`);
}
