/**
 * Opens the client sockets.
 * @module
 */

import type { Audit } from "../audit/event.ts";
import { descriptorsLeast, shareDescriptors } from "../base/descriptors.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Logger } from "../cli/serve/logger.ts";
import { loggableFields } from "../cli/serve/logger.ts";
import type { Listening } from "../cli/serve/serve.ts";
import type { StopRequest } from "../cli/serve/stop.ts";
import type { Settings } from "../cli/settings/resolve.ts";
import { openConfigFile } from "../cli/settings/rewrite.ts";
import { settingNames } from "../cli/settings/table.ts";
import type { StrongroomNode } from "../node/open.ts";
import { descriptorsMax } from "../platform/disk/descriptors.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import type { ClusterView } from "../replica/api/peer-api.ts";
import { openAclFile } from "../servers/net/acl-file.ts";
import { serveRedis } from "../servers/net/listen.ts";
import type { TlsFiles } from "../servers/net/tls-listener.ts";
import { ClusterConnections } from "../servers/peers/cluster.ts";
import type { PeerConnections } from "../servers/peers/network.ts";
import type { ServerOptions, TlsPaths } from "../servers/redis/config/options.ts";
import { commandMetrics } from "../servers/redis/server/command-metrics.ts";
import { commands } from "../state/commands/table.ts";
import { loadUsers } from "./acl-file.ts";
import { setParameters, shareSettings } from "./parameters.ts";
import { storePassword } from "./password.ts";
import { hasSqsPort, openSqs } from "./sqs.ts";

/** The PEM files for the client port. */
function pems(settings: Settings): TlsPaths {
  return {
    "tls-cert-file": settings["tls-cert"] ?? "",
    "tls-key-file": settings["tls-key"] ?? "",
    "tls-ca-cert-file": settings["tls-ca"] ?? "",
  };
}

/** The settings that CONFIG shows, by their Redis names. */
function redisSettings(settings: Settings): Omit<ServerOptions, "port" | "bind" | "unixsocket"> {
  const { requirepass, aclfile, "data-dir": dataDir } = settings;
  const { path, passwordDigest, renames } = settings.file;
  return {
    maxclients: settings.maxclients,
    timeout: settings.timeout,
    "protected-mode": settings["protected-mode"] ? "yes" : "no",
    "tcp-keepalive": settings["tcp-keepalive"],
    "enable-debug-command": settings["enable-debug-command"],
    ...pems(settings),
    "tls-auth-clients": settings["tls-auth-clients"],
    dir: dataDir,
    // In Redis, 0 leaves the mode to the umask.
    unixsocketperm: settings.unixsocketperm === "0" ? "600" : settings.unixsocketperm.slice(-3),
    startNames: settingNames,
    renames,
    ...(path === "" ? {} : { configFile: openConfigFile(path, settings) }),
    ...(passwordDigest === undefined ? {} : { passwordDigest }),
    ...(aclfile === undefined ? {} : { aclFile: openAclFile(new NodeDisk(), aclfile, dataDir) }),
    ...(requirepass === undefined ? {} : { requirepass }),
  };
}

/**
 * The number of clients for which there are file descriptors, after the node has reserved its own.
 * @throws SERVER_DESCRIPTORS_FEW.
 */
function clientsMax(settings: Settings, logger: Logger): number {
  const descriptors = descriptorsMax();
  // The SQS ports accept as many connections as the Redis ports.
  const clients = Math.floor(
    shareDescriptors(descriptors).clients / (hasSqsPort(settings) ? 2 : 1),
  );
  if (clients < 1) {
    const detail = `the limit is ${descriptors}, at least ${descriptorsLeast} are needed`;
    throw new StrongroomError("SERVER_DESCRIPTORS_FEW", detail);
  }
  if (clients < settings.maxclients)
    logger.warn(
      { descriptors, asked: settings.maxclients, maxclients: clients },
      "maxclients was lowered because the open file limit is too low (ulimit -n, LimitNOFILE)",
    );
  return clients;
}

/**
 * Opens all client sockets. If it throws, no socket stays open.
 * @param peers - The connections to the other nodes of a cluster.
 * @throws ACL_FILE_UNUSABLE, SERVER_DESCRIPTORS_FEW, SERVER_LISTEN_FAILED, SERVER_TLS_INVALID.
 */
export async function listen(
  peers: PeerConnections | null,
  node: StrongroomNode,
  settings: Settings,
  _stop: StopRequest,
  logger: Logger,
  audit: Audit,
): Promise<Listening> {
  if (node.cluster?.leads !== false) await shareSettings(node, settings, logger);
  const options = redisSettings(settings);
  await loadUsers(node, settings, options.aclFile, logger);
  const cluster =
    peers === null || node.cluster === null ? null : new ClusterConnections(peers, node.cluster);
  const clients = clientsMax(settings, logger);
  const report = (error: unknown): void =>
    logger.error(loggableFields(error), "a command failed because of a bug");
  const listening = await serveRedis({
    engine: node.engine,
    cluster,
    commands,
    configure: (redis) => setParameters(redis, settings, logger),
    bind: settings.bind,
    settings: { ...options, clientsMax: clients },
    report,
    disconnected: (client, reason) => logger.warn({ client }, `closed a connection: ${reason}`),
    audit,
    auditLogins: settings["audit-logins"],
    ...(settings.port === 0 ? {} : { port: settings.port }),
    ...(settings.unixsocket === undefined ? {} : { unixSocket: settings.unixsocket }),
    ...(settings["tls-port"] === 0 ? {} : { tlsPort: settings["tls-port"], ...tlsFiles(settings) }),
  });
  const { service, listener } = await openSqs(settings, {
    node,
    audit,
    report,
    tls: tlsFiles(settings),
    connectionsMax: Math.min(clients, settings.maxclients),
    isProtected: () => listening.redis.settings.get("protected-mode") === "yes",
  }).catch(async (error) => {
    await listening.close();
    throw error;
  });
  if (cluster !== null) {
    cluster.serve(listening.redis);
    reportLeader(cluster.view, logger);
  }
  await storePassword(node, logger);
  return {
    port: settings.port === 0 ? 0 : listening.port,
    redis: listening.redis,
    queues: service.operations,
    measures: () => ({
      ...commandMetrics(listening.redis),
      sqs: { ...service.counters, connections: listener?.connections ?? 0 },
    }),
    prepareTls: (next) => {
      const redis = settings["tls-port"] === 0 ? null : listening.prepareTls(pems(next));
      // Client certificate verification can be turned on or off only by a restart.
      const { tlsCa } = tlsFiles(settings);
      const sqs = listener?.prepareTls({ ...(tlsCa && { tlsCa }), ...tlsFiles(next) });
      return () => {
        redis?.();
        sqs?.();
      };
    },
    close: async () => {
      // Leadership is handed over before connections are closed, so the followers' clients stay
      // connected.
      await node.cluster?.stepAside().catch(() => {});
      cluster?.close();
      await Promise.all([listening.close(), listener?.close()]);
      service.close();
    },
  };
}

/** Logs each leader change. */
function reportLeader(view: ClusterView, logger: Logger): void {
  let known = "";
  const update = (): void => {
    const { leader, leads } = view;
    const follows = leader === null ? "the cluster has no leader" : "this node follows the leader";
    const now = leads ? "this node leads the cluster" : follows;
    const address = leader?.clientAddress ?? "none";
    if (known === now + address) return;
    known = now + address;
    logger.info({ leader: address }, now);
  };
  view.onChange(update);
  update();
}

function tlsFiles(settings: Settings): TlsFiles {
  const { "tls-cert": tlsCert, "tls-key": tlsKey, "tls-ca": tlsCa } = settings;
  if (tlsCert === undefined || tlsKey === undefined) return {};
  const demanded = tlsCa !== undefined && settings["tls-auth-clients"] === "yes";
  return { tlsCert, tlsKey, ...(demanded ? { tlsCa } : {}) };
}
