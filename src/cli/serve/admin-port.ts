/**
 * Opens the admin port, and writes its address and tokens to the state directory, where the command
 * line finds them.
 * @module
 */

import type { AuditLog } from "../../audit/log.ts";
import { shareDescriptors } from "../../base/descriptors.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { stateFolderOf, stateFolders, whereStateUsable } from "../../node/state-directory.ts";
import { tlsRestrictions } from "../../platform/net/tls-restrictions.ts";
import type { QueueOperations } from "../../replica/api/queue-api.ts";
import type { CommandMetrics } from "../../replica/metrics.ts";
import type { AdminBackend } from "../../servers/admin/backend.ts";
import { Overview } from "../../servers/admin/doctor/overview.ts";
import type { RiskSource } from "../../servers/admin/doctor/risks.ts";
import { healthPages } from "../../servers/admin/health.ts";
import { type HealthPortOptions, serveHealth } from "../../servers/admin/health-port.ts";
import { type HttpServer, listenerLimits } from "../../servers/admin/http-server.ts";
import { metricsPage } from "../../servers/admin/metrics/page.ts";
import { parsePublicUrl } from "../../servers/admin/public-url.ts";
import {
  identityOf,
  readRunFile,
  readTokenFile,
  removeRunFile,
  tokenFile,
} from "../../servers/admin/run-file.ts";
import {
  type AdminOptions,
  type AdminServer,
  type AdminServices,
  adminCertificates,
  serveAdmin,
} from "../../servers/admin/serve.ts";
import { drawToken, keepToken } from "../../servers/admin/token.ts";
import type { RedisServer } from "../../servers/redis/server/server.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import { bucketOptionsOf } from "../settings/bucket.ts";
import { certificatePaths } from "../settings/certificates.ts";
import type { Logger } from "./logger.ts";
import type { StartProgress } from "./progress.ts";
import { followRenewals } from "./renewals.ts";
import { RunFileWriter } from "./run-file-writer.ts";

const adminPortDefault = 6381;
/** A new connection evicts the oldest one, so idle connections cannot block a probe. */
const healthConnectionsMax = 12;

/** The clients' ports open later, so the default must leave them free. */
function adminPortOf(settings: Settings): number | undefined {
  const isTaken = [settings.port, settings["tls-port"]].includes(adminPortDefault);
  return settings["admin-port"] ?? (isTaken ? 0 : undefined);
}

/** Uses another free port if no port is configured and the default port is taken. */
async function openPort(
  options: Omit<AdminOptions, "port">,
  port: number | undefined,
  logger: Logger,
): Promise<AdminServer> {
  if (port !== undefined) return serveAdmin({ ...options, port });
  try {
    return await serveAdmin({ ...options, port: adminPortDefault });
  } catch (error) {
    if (!isStrongroomError(error, "SERVER_LISTEN_FAILED")) throw error;
    const server = await serveAdmin({ ...options, port: 0 });
    logger.warn(`admin port ${adminPortDefault} is in use; using ${server.url} instead`);
    return server;
  }
}

/** @returns null if none is configured. */
export async function openHealthPort(
  settings: Settings,
  checks: Pick<HealthPortOptions, "pages" | "reasonIn">,
) {
  const { "health-port": port, "health-bind": host, "health-metrics": metrics } = settings;
  if (port === 0) return null;
  const limits = { ...listenerLimits, connectionsMax: healthConnectionsMax };
  return serveHealth({ host, port, metrics, limits, ...checks });
}

export interface AdminPort {
  readonly url: string;
  /** Marks startup as complete. The port answers calls from now on. */
  attach(node: AttachedNode): void;
  /** Tells `strongroom cli` that the client ports are open. */
  noteListening(): void;
  /** Tells it the certificate that the TLS port uses from now on. */
  noteCertificate(pem: string): void;
  /**
   * Reads the certificates again. The returned function applies them to new connections.
   * @throws ADMIN_TLS_INVALID.
   */
  prepareTls(settings: Settings): Promise<() => unknown>;
  close(): Promise<void>;
}

interface AttachedNode {
  readonly backend: AdminBackend;
  /** True once clients can connect. */
  readonly listens: () => boolean;
  /** True once a stop has been requested, although the node may still be serving. */
  readonly isStopping?: () => boolean;
  /** Metrics of the Redis server. Null until it is listening. */
  readonly commands: () => CommandMetrics | null;
  /** The Redis server. Null until it is listening. */
  readonly redis?: () => RedisServer | null;
  /** Null until it is listening. */
  readonly queues: () => QueueOperations | null;
  readonly risks?: RiskSource;
}

interface AdminPortInput {
  readonly settings: Settings;
  readonly dataDir: string;
  readonly auditLog: AuditLog | null;
  readonly progress: Pick<StartProgress, "text"> & Partial<Pick<StartProgress, "ongoing">>;
}

function servicesOf(
  { random }: CliContext,
  settings: Settings,
  auditLog: AuditLog | null,
  { backend, listens, isStopping, commands, queues, risks, redis = () => null }: AttachedNode,
  ongoing: () => readonly string[],
): AdminServices {
  return {
    backend,
    random,
    overview: new Overview(backend, commands, auditLog?.measures, risks),
    acceptedRisks: settings["accept-risk"],
    bucket: bucketOptionsOf(settings),
    data: { redis, auditLog },
    queues,
    etcd: {
      get etcdEndpoints() {
        return [...settings.etcd];
      },
      directoryEndpoints: [...settings["directory-etcd"]],
      etcdRoot: settings["etcd-root"],
    },
    probe: () => backend.keys.probeKeyringFile(),
    pages: {
      ...healthPages(backend, listens, ongoing, isStopping),
      "/metrics": metricsPage(backend, commands, auditLog?.measures, risks),
    },
  };
}

function tokensOf({ disk, random }: CliContext, stateDir: string, dataDir: string) {
  const folder = stateFolderOf(stateDir, dataDir);
  return whereStateUsable(stateDir, () => {
    disk.makeDirectory(folder);
    // A killed node leaves its address behind, and another program may be using it by now. Remove
    // it before writing a token that grants access to this node. The killed node may have used a
    // different path.
    const directory = identityOf(dataDir);
    for (const one of stateFolders(disk, stateDir))
      if (one === folder || readRunFile(disk, one)?.directory === directory)
        removeRunFile(disk, one);
    return {
      token: drawToken(disk, random, tokenFile(folder)),
      readToken: keepToken(disk, random, readTokenFile(folder)),
    };
  });
}

/**
 * @throws ADMIN_TLS_REQUIRED, ADMIN_TLS_INVALID, ADMIN_TOKEN_UNSAFE, SERVER_LISTEN_FAILED,
 *   STATE_DIR_UNUSABLE.
 */
export async function openAdminPort(
  context: CliContext,
  { settings, dataDir, auditLog, progress }: AdminPortInput,
  logger: Logger,
): Promise<AdminPort> {
  const { disk } = context;
  const paths = certificatePaths(settings, "admin-tls");
  const tls = paths && adminCertificates(paths, tlsRestrictions(settings));
  const { "state-dir": stateDir, "admin-url": publicUrl } = settings;
  const folder = stateFolderOf(stateDir, dataDir);
  const options = {
    ...tokensOf(context, stateDir, dataDir),
    host: settings["admin-bind"],
    publicUrl: publicUrl === undefined ? undefined : parsePublicUrl(publicUrl),
    tls,
    listenerLimits: {
      ...listenerLimits,
      connectionsMax: shareDescriptors(disk.descriptorsMax).admin,
    },
    progress: () => progress.text,
    ...(auditLog === null ? {} : { audit: auditLog }),
  };
  const server = await openPort(options, adminPortOf(settings), logger);
  const runFile = new RunFileWriter(disk, settings, logger, server.url);
  let health: HttpServer | null = null;
  try {
    health = await openHealthPort(settings, { pages: server.pages });
    runFile.noteAdminPort(tls?.certificate);
    tls?.onChange((pem) => runFile.noteAdminPort(pem));
  } catch (error) {
    await health?.close();
    await server.close();
    throw error;
  }
  const stopRenewals = followRenewals(tls, settings, logger);
  return {
    url: server.url,
    attach: (node) =>
      server.attach(servicesOf(context, settings, auditLog, node, () => progress.ongoing ?? [])),
    noteListening: () => runFile.noteListening(),
    noteCertificate: (pem) => runFile.noteCertificate(pem),
    prepareTls: async (next) => {
      const given = certificatePaths(next, "admin-tls");
      if (tls === undefined || given === undefined) return () => {};
      // Client certificate verification can be turned on or off only by a restart.
      return tls.prepareReload({ ...given, ca: tls.paths.ca && (given.ca ?? tls.paths.ca) });
    },
    close: async () => {
      stopRenewals();
      removeRunFile(disk, folder);
      await health?.close();
      await server.close();
    },
  };
}
