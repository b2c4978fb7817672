/**
 * Finds the risks in a node's setup, each with its remedy. Hazard: a network file system may hang.
 * Paths are therefore examined only at startup and after a reload, and with a timeout.
 * @module
 */

import { isLoopback, parseBind } from "../base/address.ts";
import { hasFeature, missingAt } from "../base/feature-level.ts";
import type { Place } from "../base/ports.ts";
import { splitSpec } from "../crypto/kek/spec.ts";
import { type CertificateExpiry, usedCertificates } from "../platform/net/expiry.ts";
import { maySwapInPlaintext } from "../platform/process/swap.ts";
import { placeOf } from "../platform/volumes/volumes.ts";
import type { ClusterStatus, NearLimit } from "../replica/api/api.ts";
import type { BackupStatus } from "../replica/api/backup-api.ts";
import type { ErasureSummary } from "../replica/api/erasure-api.ts";
import type { KeyringInfo } from "../replica/api/key-api.ts";
import type { AdminBackend } from "../servers/admin/backend.ts";
import { erasedInEtcd, type Risk } from "../servers/admin/doctor/risks.ts";
import type { RedisServer } from "../servers/redis/server/server.ts";
import { describeIgnored, type IgnoredOption } from "../stored-settings/startup/report.ts";
import type { UserDirectory } from "../stored-settings/users.ts";
import type { SetupContext } from "./context.ts";
import { isInside } from "./paths.ts";
import type { Settings } from "./resolve.ts";

const dayMs = 86_400_000;
/** NIST SP 800-57 Part 1, section 5.3.6, allows two years at most. Most audits expect one. */
const keyDaysMax = 365;
const namedKeysMax = 20;
const drillDaysMax = 90;
const certificateDaysMin = 30;

type Found = readonly (Risk | false)[];

const shareDisk = (one: Place, other: Place): boolean =>
  one.device !== undefined && one.device === other.device;

/** The path of the file that holds a KEK, if there is one. `env:NAME` may use `NAME_FILE`. */
export function keyFileOf(
  spec: string,
  environment: SetupContext["environment"],
): string | undefined {
  const { scheme, rest } = splitSpec(spec);
  if (scheme === "env") return environment[`${rest}_FILE`];
  return scheme === "file" ? rest : undefined;
}

/**
 * The other nodes of a cluster would reveal the rollback, and so would a backup that must respond,
 * unless it is rolled back with the data.
 */
function rollbackRisk(
  settings: Settings,
  isStateNear: boolean,
  isBackupNear: boolean,
): Risk | false {
  const isCheckedByBackup = settings["backup-required"] && !isBackupNear;
  if (settings.etcd.length > 0 || isCheckedByBackup || !isStateNear) return false;
  return {
    name: "state-on-data-disk",
    level: "advisory",
    what: "the state directory is on the data disk, so an old snapshot of it would be accepted",
    todo: "move --state-dir to another disk, or back up to another disk with --backup-required",
  };
}

/** The risks that result from where the key files, the data and the backup are stored. */
export async function placementRisks(
  { volumes, environment }: Pick<SetupContext, "volumes" | "environment">,
  settings: Settings,
): Promise<Risk[]> {
  const data = await placeOf(volumes, settings["data-dir"]);
  const state = await placeOf(volumes, settings["state-dir"]);
  const { backup: destination = "" } = settings;
  const isDirectory = destination !== "" && !destination.startsWith("s3://");
  const backup = isDirectory ? await placeOf(volumes, destination) : null;
  const isBackupNear = backup !== null && shareDisk(backup, data);
  const keyFiles: Place[] = [];
  for (const path of settings.kek.flatMap((spec) => keyFileOf(spec, environment) ?? []))
    keyFiles.push(await placeOf(volumes, path));
  const isIn = (file: Place, folder: Place | null) => !!folder && isInside(file.path, folder.path);
  const isNear = (file: Place): boolean =>
    !isIn(file, data) &&
    !isIn(file, backup) &&
    (shareDisk(file, data) || (backup !== null && shareDisk(file, backup)));
  const replace =
    "move the file to another disk and update --kek. If a copy of the directory exists, also " +
    "replace the KEK and rotate the data keys (docs/operations/stolen-machine.md)";
  const found: Found = [
    keyFiles.some((file) => isIn(file, data)) && {
      name: "kek-with-data",
      level: "critical",
      what: "a KEK file is in the data directory, so any copy of the data can be decrypted",
      todo: replace,
    },
    keyFiles.some((file) => isIn(file, backup)) && {
      name: "kek-with-backup",
      level: "critical",
      what: "a KEK file is in the backup directory, so any copy of the backup can be decrypted",
      todo: replace,
    },
    keyFiles.some(isNear) && {
      name: "kek-on-same-disk",
      level: "advisory",
      what: "a KEK file is on the same disk as the data or the backup, so a stolen disk has both",
      todo: "use a key service, or keep the file on another disk (docs/operations/keks.md)",
    },
    rollbackRisk(settings, shareDisk(state, data), isBackupNear),
    isBackupNear && {
      name: "backup-on-data-disk",
      level: "advisory",
      what: "the backup is on the same disk as the data, so one failure can destroy both",
      todo: "point --backup at another disk or at `s3://BUCKET/PATH`",
    },
  ];
  return found.filter((one) => one !== false);
}

/** The parts of a node's state that can change while it runs. */
export interface RiskFacts {
  readonly nowMs: number;
  readonly erasure?: Pick<ErasureSummary, "deadlineMs" | "keksToReplace"> | undefined;
  readonly featureLevel: number;
  readonly oldFormatKeys?: readonly number[] | undefined;
  readonly nearLimits?: readonly NearLimit[] | undefined;
  readonly isImporting?: boolean | undefined;
  readonly hasAuditRules?: boolean | undefined;
  readonly maySwapInPlaintext: boolean;
  /** See `memoryProblem`. */
  readonly shortage?: string | null;
  readonly certificates: readonly CertificateExpiry[];
  readonly keyring: Pick<KeyringInfo, "keys">;
  readonly backup: Pick<BackupStatus, "drillMs"> | undefined;
  readonly plaintextInEtcd?: ClusterStatus["plaintextInEtcd"];
  /** The startup options that differ from the stored values. */
  readonly ignored?: readonly IgnoredOption[] | undefined;
  /** Null until clients can connect. */
  readonly clients: {
    readonly users: Pick<UserDirectory, "default" | "all">;
    /** The current value of a CONFIG parameter. */
    parameter(name: string): string | null | undefined;
  } | null;
}

/** @param listening - Null if no client can connect. */
export function riskFacts(
  { clock, disk }: Pick<SetupContext, "clock" | "disk">,
  node: Pick<AdminBackend, "metrics" | "keys" | "engine">,
  listening: { readonly redis?: RedisServer; ignored?(): readonly IgnoredOption[] } | null,
): RiskFacts {
  const redis = listening?.redis ?? null;
  const { backup, cluster, erasure, featureLevel, oldFormatKeys, nearLimits, isImporting } =
    node.metrics().status;
  return {
    nowMs: clock.nowMs(),
    featureLevel,
    oldFormatKeys,
    nearLimits,
    isImporting,
    hasAuditRules: node.engine.users.auditRules.patterns.length > 0,
    keyring: node.keys.keyring(),
    maySwapInPlaintext: maySwapInPlaintext(disk),
    certificates: usedCertificates.list(),
    backup,
    erasure,
    plaintextInEtcd: cluster?.plaintextInEtcd,
    ignored: listening?.ignored?.(),
    clients: redis && { users: redis.users, parameter: (name) => redis.settings.get(name) },
  };
}

function keyRisks({ keyring, nowMs }: RiskFacts): Found {
  const keys = keyring.keys.filter(({ kekIds }) => kekIds.length > 0);
  const old = keys
    .filter(({ purpose }) => purpose === "storage" || purpose === "log")
    .filter(({ createdMs }) => createdMs > 0 && nowMs - createdMs > keyDaysMax * dayMs);
  const active = old.filter(({ state }) => state === "active");
  const replaced = old.filter(({ state }) => state !== "active").map(({ id }) => id);
  const named =
    replaced.length > namedKeysMax ? [...replaced.slice(0, namedKeysMax), "…"] : replaced;
  return [
    keys.some(({ kekIds }) => kekIds.length === 1) && {
      name: "single-kek",
      level: "advisory",
      what: "there is only one KEK, so losing it means losing the data and all backups",
      todo:
        "add a second --kek that is stored elsewhere, and run " +
        "`strongroom keys rewrap --add SPEC`",
    },
    ...active.map(
      ({ purpose }): Risk => ({
        name: "old-key",
        level: "advisory",
        what: `the active ${purpose} key is more than a year old`,
        todo: `run \`strongroom keys rotate ${purpose}\`, and set \`--rotate-after 90d\``,
      }),
    ),
    replaced.length > 0 && {
      name: "old-key",
      level: "advisory",
      what: `replaced keys are more than a year old, but not retired (${named.join(", ")})`,
      todo: "run `strongroom keys rewrite ID` and `strongroom keys retire ID` for each of them",
    },
  ];
}

function migrationRisks({ plaintextInEtcd }: RiskFacts): Found {
  return [
    plaintextInEtcd === "entries" && {
      name: "plaintext-in-etcd",
      level: "serious",
      what: "etcd still serves plaintext log entries from before the migration to encryption",
      todo: "start all nodes, so that the leader can delete the entries",
    },
    plaintextInEtcd === "files" && {
      name: "plaintext-in-etcd",
      level: "serious",
      what: "etcd's files and snapshots may hold plaintext from before the migration to encryption",
      todo: "move the log to a new etcd, and wipe the old (docs/operations/plaintext-to-sealed.md)",
    },
  ];
}

function erasureRisks({ erasure }: RiskFacts): Found {
  if (erasure === undefined || erasure.keksToReplace.length === 0) return [];
  const level = erasure.deadlineMs > 0 ? "serious" : "advisory";
  return [{ name: "erased-in-etcd", level, ...erasedInEtcd(erasure.keksToReplace) }];
}

function levelRisks({ featureLevel, keyring, clients, oldFormatKeys }: RiskFacts): Found {
  // A node that is still waiting for its data does not know the level.
  const missing = clients === null ? [] : missingAt(featureLevel);
  const isEncrypted = keyring.keys.some(({ kekIds }) => kekIds.length > 0);
  const shown = "show lengths, expiry times and parts of key names to someone without a key";
  return [
    isEncrypted &&
      clients !== null &&
      !hasFeature(featureLevel, "opaque-store") && {
        name: "visible-structure",
        level: "serious",
        what: `at feature level ${featureLevel}, the files ${shown}`,
        todo: "complete the upgrade with `strongroom upgrade` (docs/operations/upgrade.md)",
      },
    oldFormatKeys !== undefined && {
      name: "visible-structure",
      level: "serious",
      what: `files from before the upgrade still ${shown}`,
      todo:
        `wait until the old keys (${oldFormatKeys.join(", ")}) have been rotated and rewritten, ` +
        "and start any node or rewrite that was stopped (docs/operations/upgrade.md)",
    },
    missing.length > 0 && {
      name: "old-feature-level",
      level: "advisory",
      what: `feature level ${featureLevel} lacks fixes of this version (${missing.join("; ")})`,
      todo:
        `${isEncrypted ? "" : "encrypt the database, and "}run \`strongroom upgrade\` once all ` +
        "nodes have this version and you will not downgrade (docs/operations/upgrade.md)",
    },
  ];
}

const limitTexts: Readonly<Record<NearLimit, Pick<Risk, "what" | "todo">>> = {
  keyring: {
    what: "the keyring is more than half full, and automatic rotations stop at three quarters",
    todo: "retire the old keys with `strongroom erase --wait` (docs/operations/rotate.md)",
  },
  epochs: {
    what: "a node has used almost all of its 65,535 starts under the current keys",
    todo: "fix the cause of `rotation-failed`, or encrypt the database (docs/operations/sizing.md)",
  },
  flushes: {
    what: "FLUSHDB and FLUSHALL have used half of the 1.8 billion flushes that a database allows",
    todo: "flush less often, and complete any upgrade (docs/operations/sizing.md)",
  },
};

function limitRisks({ nearLimits = [] }: RiskFacts): Found {
  return nearLimits.map((limit) => ({
    name: "near-limit",
    level: "serious",
    ...limitTexts[limit],
  }));
}

function importRisks({ isImporting }: RiskFacts): Found {
  return [
    isImporting === true && {
      name: "unfinished-import",
      level: "serious",
      what:
        "an import has not finished, so keys may be missing, and they neither expire nor are " +
        "evicted. Unless the import merges, applications get LOADING",
      todo:
        "repeat `strongroom import`, with --finish if its source is a running server. If the " +
        "source is gone, or applications already use this database, use --without-source instead",
    },
  ];
}

function optionRisks({ ignored = [] }: RiskFacts): Found {
  if (ignored.length === 0) return [];
  const { what, todo } = describeIgnored(ignored);
  const page = "docs/operations/configuration.md#stored-settings";
  return [{ name: "overruled-option", level: "advisory", what, todo: `${todo} (${page})` }];
}

function memoryRisks({ maySwapInPlaintext, shortage = null }: RiskFacts): Found {
  return [
    shortage !== null && {
      name: "little-memory",
      level: "serious",
      what: `${shortage}, so the kernel may kill it under load`,
      todo: "raise the memory limit, and restart (docs/operations/sizing.md#memory)",
    },
    maySwapInPlaintext && {
      name: "swap",
      level: "serious",
      what: "the node's memory, with its keys and values, can be swapped to an unencrypted disk",
      todo: "set MemorySwapMax=0, or encrypt or disable swap (docs/operations/risks.md)",
    },
  ];
}

function backupRisks(settings: Settings, { backup, nowMs }: RiskFacts): Found {
  return [
    settings["backup-new-timeline"] === true && {
      name: "backup-unchecked",
      level: "serious",
      what: "--backup-new-timeline is set, so the next start would accept lost or outdated data",
      todo: "remove the setting, which is meant for a single start, and restart the node",
    },
    // A node that waits for a recovery has no status of its backup.
    (backup ?? settings.backup) === undefined && {
      name: "no-backup",
      level: "advisory",
      what: "there is no backup",
      todo: "restart each node with `--backup DIRECTORY` or `--backup s3://BUCKET/PATH`",
    },
    backup !== undefined &&
      nowMs - backup.drillMs > drillDaysMax * dayMs && {
        name: "no-drill",
        level: "advisory",
        what: `no restore of the backup has been tested in the last ${drillDaysMax} days`,
        todo: "run `strongroom backup drill` regularly, with this node's --state-dir",
      },
  ];
}

function certificateRisks({ certificates, nowMs }: RiskFacts): Found {
  return certificates
    .filter(({ expiresMs }) => expiresMs - nowMs < certificateDaysMin * dayMs)
    .toSorted((one, other) => one.expiresMs - other.expiresMs)
    .map(({ name, expiresMs }): Risk => {
      const hasExpired = expiresMs < nowMs;
      const time = new Date(expiresMs).toISOString().replace(".000", "");
      return {
        name: "certificate-expiry",
        level: hasExpired ? "critical" : "serious",
        what: `the ${name} ${hasExpired ? "expired" : "expires"} at ${time}`,
        todo: "renew the certificate, and send the node SIGHUP (docs/operations/certificates.md)",
      };
    });
}

export const isOnNetwork = ({ bind }: Settings): boolean =>
  bind.some((address) => !isLoopback(parseBind(address).host));

function passwordRisks(settings: Settings, { clients }: RiskFacts): Found {
  if (clients === null) return [];
  const { users, parameter } = clients;
  const hasPlainPort = settings.port > 0 || settings["sqs-port"] > 0;
  const hasTlsPort = settings["tls-port"] > 0 || settings["sqs-tls-port"] > 0;
  const needsCertificate = !!settings["tls-ca"] && parameter("tls-auth-clients") === "yes";
  // A client certificate, or access to the unix socket, is a credential too.
  if (!hasPlainPort && (!hasTlsPort || needsCertificate)) return [];
  const isProtected = users.default.nopass && parameter("protected-mode") === "yes";
  const isExposed = isOnNetwork(settings) && !isProtected;
  const who = isExposed ? "anyone who can reach the port" : "every user of this machine";
  const open = users.all.filter(({ enabled, nopass }) => enabled && nopass);
  const isRefusing = isOnNetwork(settings) && isProtected;
  const refusal = isRefusing ? ", and protected mode refuses clients on other machines" : "";
  return [
    open.includes(users.default) && {
      name: "no-password",
      level: isExposed ? "critical" : isRefusing ? "serious" : "advisory",
      what: `clients need no password, so ${who} can access the data${refusal}`,
      todo: "set --requirepass, or create ACL users and run `ACL SETUSER default off`",
    },
    open.some((user) => user !== users.default) && {
      name: "user-without-password",
      level: isExposed ? "critical" : "advisory",
      what: `an ACL user accepts any password, so ${who} can log in as that user`,
      todo: "find `nopass` in `ACL LIST`, and give the user a password or disable it",
    },
  ];
}

function isPlainAndRemote(url: string): boolean {
  const parsed = URL.parse(url);
  return parsed?.protocol === "http:" && !isLoopback(parsed.hostname);
}

function connectionRisks(settings: Settings): Found {
  const isRemote = isOnNetwork(settings);
  return [
    isRemote &&
      settings.port > 0 && {
        name: "no-tls",
        level: "serious",
        what: "clients connect without TLS, so passwords and values cross the network unencrypted",
        todo: "use --tls-port with --tls-cert and --tls-key, and set `--port 0`",
      },
    isRemote &&
      settings["sqs-port"] > 0 && {
        name: "sqs-without-tls",
        level: "serious",
        what: "SQS is served without TLS, so anyone on the network can read and replay requests",
        todo: "use --sqs-tls-port, and set `--sqs-port 0`",
      },
    isRemote &&
      settings["sentinel-port"] > 0 &&
      !settings["sentinel-tls"] && {
        name: "sentinel-without-tls",
        level: "serious",
        what: "the sentinel port has no TLS, so anyone on the network can redirect its clients",
        todo: "use --sentinel-tls",
      },
    settings.etcd.some(isPlainAndRemote) && {
      name: "etcd-without-tls",
      level: "serious",
      what: "etcd is reached without TLS, so anyone on the network can delete the log",
      todo: "use https:// in --etcd, with --etcd-ca, --etcd-cert and --etcd-key",
    },
    settings["directory-etcd"].some(isPlainAndRemote) &&
      !settings.etcd.some(isPlainAndRemote) && {
        name: "etcd-without-tls",
        level: "serious",
        what: "the directory etcd is reached without TLS, so anyone on the network can hide groups",
        todo: "use https:// in --directory-etcd, with --directory-etcd-ca, -cert and -key",
      },
  ];
}

function auditRisks(settings: Settings, { hasAuditRules = false }: RiskFacts): Found {
  const isOff = settings["audit-log"] === "off";
  const unrecorded = hasAuditRules ? "accesses to audited keys" : "failed logins";
  return [
    isOff && {
      name: "no-audit-log",
      level: hasAuditRules ? "serious" : "advisory",
      what: `the audit log is off, so ${unrecorded} and changes to users and keys leave no trace`,
      todo: "remove `--audit-log off`",
    },
    !isOff &&
      hasAuditRules &&
      settings["audit-keep"] === undefined && {
        name: "short-audit-log",
        level: "serious",
        what: "the audit log keeps at most a tenth of its volume, however young its lines are",
        todo: "set --audit-keep, such as 400d, and put --audit-log on a volume of its own",
      },
  ];
}

/**
 * All risks that the operator has not accepted.
 * @param placement - The result of `placementRisks`, and the risks of `RedisFiles`.
 */
export function risksOf(settings: Settings, placement: readonly Risk[], facts: RiskFacts): Risk[] {
  const found = [
    ...placement,
    ...passwordRisks(settings, facts),
    ...optionRisks(facts),
    ...connectionRisks(settings),
    ...auditRisks(settings, facts),
    ...certificateRisks(facts),
    ...memoryRisks(facts),
    ...backupRisks(settings, facts),
    ...keyRisks(facts),
    ...migrationRisks(facts),
    ...erasureRisks(facts),
    ...levelRisks(facts),
    ...limitRisks(facts),
    ...importRisks(facts),
  ].filter((one) => one !== false);
  return found.filter(({ name }) => !settings["accept-risk"].includes(name));
}
