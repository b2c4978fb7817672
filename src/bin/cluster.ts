/**
 * The components that make a node a cluster member.
 * @module
 */

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import { StrongroomError } from "../base/errors.ts";
import type { HomeParts } from "../cli/cluster/home.ts";
import { clusterAddresses } from "../cli/settings/cluster.ts";
import { type EtcdAccess, etcdAccess } from "../cli/settings/etcd-access.ts";
import type { Settings } from "../cli/settings/resolve.ts";
import { ThreadBusySigner } from "../cluster/busy/signer.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { GrpcConnection, type GrpcTls } from "../platform/net/grpc.ts";
import { systemClock } from "../platform/process/clock.ts";
import { keepAliveScheduler, systemScheduler } from "../platform/process/scheduler.ts";
import { durableCall } from "../replica/api/ask-positions.ts";
import type { ClusterParts } from "../replica/api/peer-api.ts";
import { Peers } from "../replica/api/peers.ts";
import { PeerConnections } from "../servers/peers/network.ts";
import { EtcdChannel, type EtcdServers } from "../storage/log/etcd/client/channel.ts";
import { type ClosedLog, closeEtcdLogs } from "../storage/log/etcd/close.ts";
import { EtcdHome } from "../storage/log/etcd/directory/home.ts";
import { ClusterKeys } from "../storage/log/etcd/format/keys.ts";
import { openEtcdGroups } from "../storage/log/etcd/groups.ts";
import { openEtcdRoot } from "../storage/log/etcd/open.ts";

interface Cluster extends ClusterParts {
  readonly network: PeerConnections;
}

/** Reads the files, and checks that they belong together. @throws CONFIG_INVALID. */
function tlsOf({ name, ca, cert, key }: EtcdAccess): GrpcTls {
  try {
    const tls = {
      ...(ca === undefined ? {} : { ca: readFileSync(ca, "utf8") }),
      ...(cert === undefined ? {} : { cert: readFileSync(cert, "utf8") }),
      ...(key === undefined ? {} : { key: readFileSync(key, "utf8") }),
    };
    // A TLS context ignores CA certificates that it cannot parse.
    if (tls.ca !== undefined) new X509Certificate(tls.ca);
    createSecureContext(tls);
    return tls;
  } catch (error) {
    const detail = `${name}-ca, ${name}-cert or ${name}-key: ${(error as Error).message}`;
    throw new StrongroomError("CONFIG_INVALID", detail, { cause: error });
  }
}

function serversOf(access: EtcdAccess): EtcdServers {
  const { endpoints, user, password } = access;
  return {
    connect: (url, tls) => new GrpcConnection(url, tls),
    endpoints,
    tls: tlsOf(access),
    ...(user === undefined || password === undefined ? {} : { login: { user, password } }),
  };
}

function prefixOf(settings: Settings): string {
  return settings["etcd-root"].replace(/\/+$/, "");
}

/** @throws CONFIG_INVALID, LOG_UNREACHABLE, LOG_ACCESS_DENIED. */
export function closeLogs(settings: Settings, group: number | null): Promise<ClosedLog[]> {
  const ports = { clock: systemClock, random: systemRandom, scheduler: keepAliveScheduler };
  const place = { servers: serversOf(etcdAccess(settings, "etcd")), root: prefixOf(settings) };
  const hasDirectory = settings["directory-etcd"].length > 0;
  return closeEtcdLogs({ ...ports, ...place, count: settings.groups, hasDirectory }, group);
}

export const withHome: HomeParts["withHome"] = async (access, { root, group }, work) => {
  const channel = new EtcdChannel(serversOf(access));
  const ports = { clock: systemClock, scheduler: keepAliveScheduler };
  try {
    return await work(new EtcdHome(channel, new ClusterKeys(root).group(group), ports));
  } finally {
    channel.close();
  }
};

/** @throws CONFIG_INVALID, LOG_UNREACHABLE, LOG_ACCESS_DENIED. */
export async function clusterOf(settings: Settings): Promise<Cluster> {
  const { peerHost, ...addresses } = clusterAddresses(settings);
  const network = new PeerConnections({ host: peerHost, port: settings["peer-port"] });
  const peers = new Peers({ clock: systemClock, scheduler: systemScheduler }, network);
  const { group, groups: count } = settings;
  const servers = serversOf(etcdAccess(settings, "etcd"));
  const access = etcdAccess(settings, "directory-etcd");
  const directory = access.endpoints.length === 0 ? undefined : serversOf(access);
  const prefix = prefixOf(settings);
  // While etcd refuses connections, only the retry timer keeps the process alive.
  const ports = { servers, clock: systemClock, scheduler: keepAliveScheduler };
  const groups = await openEtcdGroups({ ...ports, directory, root: prefix, group, count });
  const root = openEtcdRoot({
    ...ports,
    root: `${prefix}/${group}`,
    random: systemRandom,
    limits: {
      confirmReads: settings["confirm-reads"],
      validMs: settings["failure-timeout"],
      storesMin: settings.copies,
    },
    durable: (member) => peers.atNode(member, durableCall),
    busySigner: new ThreadBusySigner(servers, settings["failure-timeout"]),
  });
  return { root, groups, peers, network, ...addresses };
}
