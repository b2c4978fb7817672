/**
 * The addresses of a node in a cluster, from its settings.
 * @module
 */
import { isIPv6 } from "node:net";
import { resolve } from "node:path";
import { parseBind, splitAddress } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Settings } from "../../setup/resolve.ts";

interface ClusterAddresses {
  /** Address on which the node listens for other nodes, or null for all addresses. */
  readonly peerHost: string | null;
  /** `HOST:PORT` for other nodes and for clients. */
  readonly peerAddress: string;
  readonly clientAddress: string;
  /** The port for TLS clients. Absent if there is no TLS port. */
  readonly tlsPort?: number;
  /** Absent if there is no sentinel port. */
  readonly sentinelPort?: number;
}

const wildcards = ["0.0.0.0", "::"];
const endpoint = /^(\[[0-9a-f:.]+\]|[^:\s[\]]+):(\d{1,5})$/i;

function join(host: string, port: number): string {
  return host.includes(":") && !host.startsWith("[") ? `[${host}]:${port}` : `${host}:${port}`;
}

function withPort(text: string | undefined, port: number): string | undefined {
  const isHost = text !== undefined && (isIPv6(text) || /^([\w.-]+|\[.*\])$/.test(text));
  return isHost ? join(text, port) : text;
}

function hostOf(name: string, text: string): string {
  const match = endpoint.exec(text);
  if (match === null) throw new StrongroomError("CONFIG_INVALID", `${name} must be HOST:PORT`);
  return match[1];
}

/** @throws CONFIG_INVALID if other nodes would not know how to reach this node. */
export function clusterAddresses(settings: Settings): ClusterAddresses {
  const { bind, "announce-peer": peer, "peer-port": peerPort } = settings;
  const port = settings.port || settings["tls-port"];
  if (port === 0) throw new StrongroomError("CONFIG_INVALID", "a cluster needs port or tls-port");
  const announce = withPort(settings.announce, port);
  const hosts = bind.map((address) => parseBind(address).host);
  const single = hosts.length === 1 && !wildcards.includes(hosts[0]);
  const own = single ? hosts[0] : null;
  if (own === null && announce === undefined) {
    const detail = "set announce, because bind does not specify an address that others can use";
    throw new StrongroomError("CONFIG_INVALID", detail);
  }
  const host = announce === undefined ? (own as string) : hostOf("announce", announce);
  if (peer !== undefined) hostOf("announce-peer", peer);
  const clientAddress = announce ?? join(host, port);
  const ownTlsPort = settings.port === 0 ? splitAddress(clientAddress).port : settings["tls-port"];
  const ownSentinelPort = settings["sentinel-port"];
  const sentinelPort = settings["announce-sentinel-port"] ?? ownSentinelPort;
  return {
    peerHost: own,
    peerAddress: peer ?? join(host, peerPort),
    clientAddress,
    ...(ownTlsPort === 0 ? {} : { tlsPort: settings["announce-tls-port"] ?? ownTlsPort }),
    ...(ownSentinelPort === 0 ? {} : { sentinelPort }),
  };
}

/** The directory with the member file and etcd's files, for a cluster that runs its own etcd. */
export function etcdDirOf(settings: Settings): string {
  return resolve(settings["etcd-dir"] ?? `${resolve(settings["data-dir"])}-etcd`);
}
