/**
 * Rejects contradictory settings before anything is opened, and warns about risky ones.
 * @module
 */
import { isLoopback } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { cacheProblem } from "../../base/memory-budget.ts";
import { isKekSpec, kekForms } from "../../crypto/kek/spec.ts";
import { tlsRestrictions } from "../../platform/net/tls-restrictions.ts";
import { riskAreas } from "../../servers/admin/doctor/risks.ts";
import { parsePublicUrl } from "../../servers/admin/public-url.ts";
import type { Settings } from "../../setup/resolve.ts";
import { clusterAddresses } from "./cluster.ts";
import { checkEtcdAccess, etcdAccess } from "./etcd-access.ts";

function invalid(text: string): StrongroomError {
  return new StrongroomError("CONFIG_INVALID", text);
}

/** @throws CONFIG_INVALID for settings that contradict each other. */
export function checkSettings(settings: Settings): void {
  const listens =
    settings.port > 0 || settings["tls-port"] > 0 || settings.unixsocket !== undefined;
  if (!listens)
    throw invalid("port, tls-port and unixsocket are all off, so no client could connect");
  const certificate = settings["tls-cert"] !== undefined;
  if (certificate !== (settings["tls-key"] !== undefined))
    throw invalid("tls-cert and tls-key must be used together");
  if (settings["tls-port"] > 0 && !certificate)
    throw invalid("tls-port needs tls-cert and tls-key");
  if (settings["tls-port"] > 0 && settings["tls-port"] === settings.port)
    throw invalid("port and tls-port must differ");
  if (!/^0?[0-7]{3}$|^0$/.test(settings.unixsocketperm))
    throw invalid("unixsocketperm must be three octal digits, such as 660");
  checkFile(settings);
  checkAdmin(settings);
  checkSqs(settings);
  checkSentinel(settings);
  checkTlsEffect(settings);
  tlsRestrictions(settings);
  if (settings.etcd.length > 0) checkCluster(settings);
  else if (settings["directory-etcd"].length > 0)
    throw invalid("directory-etcd needs etcd, which holds the log of this node's group");
  for (const spec of settings.kek)
    if (!isKekSpec(spec)) throw invalid(`kek must be one of ${kekForms}`);
}

/**
 * @param memoryBytes - Memory of the machine or container.
 * @throws CONFIG_INVALID if the cache cannot fit.
 */
export function checkMemory(settings: Settings, memoryBytes: number): void {
  const problem = cacheProblem(settings["cache-bytes"], memoryBytes);
  if (problem !== null) throw invalid(`cache-bytes is too large: ${problem}`);
}

/** Rejects redis.conf lines that guarantee more than the other settings provide. */
function checkFile(settings: Settings): void {
  const { users, origins } = settings.file;
  if (settings["cluster-enabled"] === "yes" && settings.etcd.length === 0)
    throw invalid(
      `${origins.get("cluster-enabled") ?? "--cluster-enabled"}: cluster-enabled: this node is ` +
        "not part of a cluster. Run `cluster init`, set --etcd, or remove the setting",
    );
  if (users !== "" && settings.aclfile !== undefined)
    throw invalid(
      "user lines and aclfile are mutually exclusive. Move the lines into the ACL file",
    );
  const demand = origins.get("tls-auth-clients");
  const isChecked = settings["tls-cert"] === undefined || settings["tls-ca"] !== undefined;
  if (demand !== undefined && settings["tls-auth-clients"] === "yes" && !isChecked)
    throw invalid(
      `${demand}: tls-auth-clients: no certificate is checked without tls-ca-cert-file`,
    );
}

function checkTlsEffect(settings: Settings): void {
  const { "tls-port": port, "tls-ca": ca } = settings;
  const isUsed = port > 0 || settings["sqs-tls-port"] > 0 || settings["sentinel-tls"];
  if (!isUsed && (settings["tls-cert"] ?? ca) !== undefined)
    throw invalid(
      "tls-cert, tls-key and tls-ca have no effect, because no port uses TLS. Set tls-port, " +
        "sqs-tls-port or sentinel-tls, or remove them",
    );
  const isChecked = port > 0 && ca !== undefined && settings["tls-auth-clients"] !== "no";
  if (settings["tls-auth-clients-user"] !== "off" && !isChecked)
    throw invalid(
      "tls-auth-clients-user needs tls-port, tls-ca, and tls-auth-clients yes or optional",
    );
}

function checkSqs(settings: Settings): void {
  const { "sqs-port": port, "sqs-tls-port": tlsPort, "sqs-url": url } = settings;
  if (tlsPort > 0 && settings["tls-cert"] === undefined)
    throw invalid("sqs-tls-port needs tls-cert and tls-key");
  const ports = [settings.port, settings["tls-port"], port, tlsPort].filter((one) => one > 0);
  if (new Set(ports).size < ports.length)
    throw invalid("port, tls-port, sqs-port and sqs-tls-port must differ");
  if (url !== undefined && !/^https?:\/\/[\w.:[\]-]+\/?$/.test(url))
    throw invalid("sqs-url must be http(s)://HOST or http(s)://HOST:PORT");
  if (!/^[a-z0-9-]{1,64}$/.test(settings["sqs-region"]))
    throw invalid("sqs-region must be a name such as eu-west-1");
  if (!/^\d{12}$/.test(settings["sqs-account"])) throw invalid("sqs-account must have 12 digits");
}

function checkSentinel(settings: Settings): void {
  const { "sentinel-port": port, "sentinel-tls": tls, "sentinel-password": password } = settings;
  if (port === 0) {
    if (tls || password !== undefined)
      throw invalid("sentinel-tls and sentinel-password have no effect without sentinel-port");
    return;
  }
  if (settings.port === 0 && settings["tls-port"] === 0)
    throw invalid("sentinel-port needs port or tls-port, to which it directs its clients");
  if (port === settings.port || port === settings["tls-port"])
    throw invalid("sentinel-port must differ from port and tls-port");
  if (tls && settings["tls-cert"] === undefined)
    throw invalid("sentinel-tls needs tls-cert and tls-key");
  if (settings.groups > 1 || settings.group > 0)
    throw invalid(
      "sentinel-port cannot be used with several groups. Use a client for Redis Cluster",
    );
}

function checkAdmin(settings: Settings): void {
  if (!settings["accept-risk"].every((name) => Object.hasOwn(riskAreas, name)))
    throw invalid(`accept-risk must be one of ${Object.keys(riskAreas).join(", ")}`);
  if (settings["admin-url"] !== undefined) parsePublicUrl(settings["admin-url"]);
  const cert = settings["admin-tls-cert"] !== undefined;
  if (cert !== (settings["admin-tls-key"] !== undefined))
    throw invalid("admin-tls-cert and admin-tls-key must be used together");
  if (settings["admin-tls-ca"] !== undefined && !cert)
    throw invalid("admin-tls-ca needs admin-tls-cert and admin-tls-key");
  if (!cert && !isLoopback(settings["admin-bind"]))
    throw new StrongroomError("ADMIN_TLS_REQUIRED", `admin-bind ${settings["admin-bind"]}`);
}

function checkCluster(settings: Settings): void {
  if (settings.appendfsync === "everysec")
    throw invalid(
      "appendfsync everysec is only for a single node, because etcd decides which writes a " +
        "cluster applies. Remove --appendfsync or --etcd",
    );
  clusterAddresses(settings);
  checkEtcdAccess(etcdAccess(settings, "etcd"));
  checkEtcdAccess(etcdAccess(settings, "directory-etcd"));
}

/** Warnings for the log about risky settings. */
export function warningsOf(settings: Settings): string[] {
  const warnings: string[] = [];
  if (settings.compress)
    warnings.push(
      "compression is on: the sizes of encrypted values reveal something about their content",
    );
  return warnings;
}
