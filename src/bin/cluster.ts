/**
 * The components that make a node a cluster member.
 * @module
 */

import { shareDescriptors } from "../base/descriptors.ts";
import type { HomeParts } from "../cli/cluster/home.ts";
import type { Supervised } from "../cli/machine/supervised.ts";
import { clusterAddresses } from "../cli/settings/cluster.ts";
import { type EtcdAccess, etcdAccess } from "../cli/settings/etcd-access.ts";
import { ThreadBusySigner } from "../cluster/busy/signer.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { descriptorsMax } from "../platform/disk/descriptors.ts";
import { systemClock } from "../platform/process/clock.ts";
import { keepAliveScheduler, systemScheduler } from "../platform/process/scheduler.ts";
import { durableCall } from "../replica/api/ask-positions.ts";
import type { ClusterParts } from "../replica/api/peer-api.ts";
import { Peers } from "../replica/peers/peers.ts";
import { PeerConnections } from "../servers/peers/network.ts";
import type { Settings } from "../setup/resolve.ts";
import { AccessCheck } from "../storage/log/etcd/client/access-check.ts";
import { EtcdChannel, type EtcdServers } from "../storage/log/etcd/client/channel.ts";
import { type ClosedLog, closeEtcdLogs } from "../storage/log/etcd/close.ts";
import { EtcdHome } from "../storage/log/etcd/directory/home.ts";
import { ClusterKeys } from "../storage/log/etcd/format/keys.ts";
import { openEtcdGroups } from "../storage/log/etcd/groups.ts";
import { EtcdCleaner } from "../storage/log/etcd/members/cleaner.ts";
import { MemberList } from "../storage/log/etcd/members/member-list.ts";
import { openEtcdRoot } from "../storage/log/etcd/open.ts";
import { EtcdTls } from "./etcd-tls.ts";

interface Cluster extends ClusterParts {
  readonly network: PeerConnections;
  /** Reads the TLS files again. The returned function applies them. @throws CONFIG_INVALID. */
  prepareTls(settings: Settings): Promise<() => void>;
}

function serversOf(access: EtcdAccess, { connect } = new EtcdTls(access)): EtcdServers {
  const { endpoints, user, password } = access;
  return {
    connect,
    endpoints,
    ...(user === undefined || password === undefined ? {} : { login: { user, password } }),
  };
}

/** An etcd that a node keeps using, with the check of its permissions and certificates. */
function watchedEtcd(settings: Settings, name: "etcd" | "directory-etcd") {
  const access = etcdAccess(settings, name);
  const tls = new EtcdTls(access);
  const permissions = new AccessCheck(name, serversOf(access, tls), systemClock);
  const check = async (): Promise<void> =>
    void (await Promise.all([permissions.run(), tls.check()]));
  return { name, tls, check, servers: permissions.servers };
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
export async function clusterOf(
  settings: Settings,
  supervised: Supervised | null = null,
): Promise<Cluster> {
  const { peerHost, ...addresses } = clusterAddresses(settings);
  const host = supervised === null ? peerHost : supervised.orders.listenHost;
  const connectionsMax = shareDescriptors(descriptorsMax(), true).peers;
  const network = new PeerConnections({ host, port: settings["peer-port"], connectionsMax });
  const peers = new Peers({ clock: systemClock, scheduler: systemScheduler }, network);
  const { group, groups: count } = settings;
  const home = watchedEtcd(settings, "etcd");
  const hasDirectory = settings["directory-etcd"].length > 0;
  const etcds = hasDirectory ? [home, watchedEtcd(settings, "directory-etcd")] : [home];
  const servers = supervised?.connections.track(home.servers) ?? home.servers;
  const directory = etcds.at(1)?.servers;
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
    copiesMin: () => supervised?.copiesMin ?? 1,
    durable: (member) => peers.atNode(member, durableCall),
    etcdFreeBytes: () => supervised?.etcdFreeBytes(settings),
    busySigner: new ThreadBusySigner(servers, settings["failure-timeout"], () => home.tls.current),
  });
  const accessChecks = Object.fromEntries(etcds.map(({ name, check }) => [name, check]));
  const prepareTls = async (next: Settings) => {
    const commits: (() => void)[] = [];
    for (const { name, tls } of etcds) commits.push(await tls.prepare(etcdAccess(next, name)));
    return () => {
      for (const commit of commits) commit();
    };
  };
  const machine = supervised?.local(settings, {
    members: new MemberList(servers, { ...ports, random: systemRandom }),
    cleaner: new EtcdCleaner(servers, systemScheduler),
  });
  return { root, machine, groups, peers, network, accessChecks, prepareTls, ...addresses };
}
