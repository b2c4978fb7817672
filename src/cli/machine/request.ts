/**
 * The command that has started a machine, and the settings that follow from it. Hazard: reading a
 * secret removes it from the environment, but the node needs it at every restart, so the supervisor
 * reads only from copies.
 * @module
 */

import { isIP } from "node:net";
import { isLoopback, splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { portOffsets } from "../../cluster/machines/addresses.ts";
import { readMemberFile } from "../../cluster/machines/member-file.ts";
import { checkLockable } from "../../key-management/kek-lock.ts";
import { isOwnAddress } from "../../platform/net/port-probe.ts";
import { memoryBytes } from "../../platform/process/memory.ts";
import { checkAuditFile } from "../../setup/audit-file.ts";
import type { FileEntry } from "../../setup/file.ts";
import { isInside } from "../../setup/paths.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { checkMemory, checkSettings } from "../settings/check.ts";
import { clusterAddresses, etcdDirOf } from "../settings/cluster.ts";
import { settingsOf } from "../settings/read.ts";

export interface MachineRequest {
  readonly command: "serve" | "init" | "join" | "recover";
  readonly options: Options;
  readonly redisFlags: readonly FileEntry[] | undefined;
  readonly token: string | undefined;
  /** The environment with which the process was started. */
  readonly environment: CliContext["environment"];
}

/** Runs such a command until the node stops. */
export type Start = (
  command: MachineRequest["command"],
  options: Options,
  token?: string,
) => Promise<void>;

export interface MachineSettings {
  readonly settings: Settings;
  /** For `settingsOf`. */
  readonly defaults: Options;
  readonly address: string;
  /** `MemberFile.flags`. */
  readonly flags: Readonly<Record<string, string>>;
  /** Where etcd and the peer port listen, whatever `bind` says. Null for all addresses. */
  readonly listenHost: string | null;
}

const savedFlags = ["announce", "announcePeer", "peerPort"];
const ofExternalEtcd = ["etcd-ca", "etcd-cert", "etcd-user", "founders", "cluster-id"] as const;

function invalid(text: string): never {
  throw new StrongroomError("CONFIG_INVALID", text);
}

/** Null for a name, which may resolve differently elsewhere, and for an address behind NAT. */
async function localHostOf(address: string): Promise<string | null> {
  const { host } = splitAddress(address);
  if (isLoopback(host)) return isIP(host) === 0 ? "127.0.0.1" : host;
  return isIP(host) !== 0 && (await isOwnAddress(host)) ? host : null;
}

function checkSupported(settings: Settings, address: string): void {
  const external = settings.etcd.length > 0 ? "etcd" : ofExternalEtcd.find((one) => settings[one]);
  if (external !== undefined) invalid(`${external} is only for an external etcd; remove it`);
  if (settings.groups > 1 || settings.group > 0 || settings["directory-etcd"].length > 0)
    invalid(
      "several groups need an external etcd. Stop all machines with SIGTERM, and run `serve " +
        "--etcd URL` on each; see docs/operations/etcd.md#move-to-an-external-etcd",
    );
  if (settings["etcd-root"] !== "/strongroom") invalid("etcd-root is only for an external etcd");
  if (settings.encryption !== "on") invalid("a cluster with its own etcd needs encryption on");
  if (isInside(etcdDirOf(settings), settings["data-dir"]))
    invalid("etcd-dir must be outside the data directory");
  const { host, port } = splitAddress(address);
  if (Math.max(port, settings["peer-port"]) + portOffsets.etcdPeers > 0xffff)
    invalid("peer-port is too high, because etcd uses the ports above it");
  // etcd and TLS compare addresses as text.
  if (URL.parse(`https://${address}`)?.host !== address || ["0.0.0.0", "::"].includes(host))
    invalid("announce must be one address of this machine, in its usual form, or a lowercase name");
  const { kek: keks, "lock-without-kek": lockWithoutKekMs } = settings;
  checkLockable({ encryption: "on", keks, lockWithoutKekMs });
  checkSettings({ ...settings, etcd: [`https://${address}`], "etcd-ca": "of the cluster" });
}

/** Changes nothing. @throws CONFIG_*, MEMBER_FILE_INVALID. */
export async function machineSettings(
  context: CliContext,
  { options, redisFlags, environment }: MachineRequest,
  etcdDir: string,
): Promise<MachineSettings> {
  const read = (defaults: Options): Settings =>
    settingsOf({ ...context, environment: { ...environment } }, options, redisFlags, defaults);
  const saved = readMemberFile(context.disk, etcdDir)?.file.flags ?? {};
  // The file is not authenticated yet, so it must not supply any other setting, such as a KEK.
  const first = read(Object.fromEntries(savedFlags.map((name) => [name, saved[name]])));
  const { announce, "announce-peer": announcePeer, "peer-port": peerPort } = first;
  if (announce === undefined)
    invalid("pass --announce with the address at which the other machines reach this one");
  const flags = { announce, peerPort: String(peerPort), ...(announcePeer && { announcePeer }) };
  const { peerAddress: address, clientAddress } = clusterAddresses(first);
  const host = (await localHostOf(clientAddress)) ?? "127.0.0.1";
  const defaults = { ...flags, bind: isLoopback(host) ? [host] : ["127.0.0.1", host] };
  const settings = read(defaults);
  checkSupported(settings, address);
  await checkAuditFile(context, settings);
  checkMemory(settings, memoryBytes(context.disk));
  return { settings, defaults, address, flags, listenHost: await localHostOf(address) };
}
