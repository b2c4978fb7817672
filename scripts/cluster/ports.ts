/**
 * Chooses the ports on which a cluster's processes talk to each other. etcd members identify each
 * other by port, so the ports are saved with the data.
 * @module
 */
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import type { ClusterOptions } from "./options.ts";

const etcdMembers = 3;
/** Ports that stay free for clients, so that a later start can add nodes and groups. */
const clientPorts = 100;

/** For the clients and the peers of one etcd, by member. */
export interface EtcdPorts {
  readonly etcd: readonly number[];
  readonly etcdPeers: readonly number[];
}

/** Its own `EtcdPorts` are those of the directory, which is the only etcd by default. */
export interface Ports extends EtcdPorts {
  /** For Redis clients: the nodes of group 0, then those of group 1 … */
  readonly nodes: readonly number[];
  /** For SQS clients, in the same order. Empty if SQS is off. */
  readonly sqs: readonly number[];
  /** The same for Sentinel clients. */
  readonly sentinel: readonly number[];
  /** For the other nodes, and for the command line. */
  readonly peers: readonly number[];
  readonly admin: readonly number[];
  readonly homes: readonly EtcdPorts[];
}

type SavedPorts = Omit<Ports, "nodes" | "sqs" | "sentinel">;

/** All ports that are not meant for clients. */
export function internalPorts({ homes, peers, admin, ...directory }: SavedPorts): number[] {
  const ofEtcds = [directory, ...homes].flatMap((one) => [...one.etcd, ...one.etcdPeers]);
  return [...ofEtcds, ...peers, ...admin];
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((done) => {
    const server = createServer();
    server.once("error", () => done(false));
    server.listen(port, "127.0.0.1", () => server.close(() => done(true)));
  });
}

/** Uses the saved ports, or finds free ports above the nodes' ports. */
export async function choosePorts(options: ClusterOptions, homeCount: number): Promise<Ports> {
  const { dataDir, port, sqsPort, sentinelPort } = options;
  const nodes = options.nodes * options.groups;
  const path = join(dataDir, "ports.json");
  const first = Array.from({ length: nodes }, (_, n) => port + n);
  const sqs = sqsPort === 0 ? [] : first.map((_, n) => sqsPort + n);
  const sentinel = sentinelPort === 0 ? [] : first.map((_, n) => sentinelPort + n);
  const saved = readSaved(path);
  let next = port + Math.max(nodes, clientPorts);
  const take = async (kept: readonly number[], count: number): Promise<number[]> => {
    const ports = kept.slice(0, count);
    const used = new Set([...sqs, ...sentinel, ...internalPorts(saved)]);
    for (; ports.length < count; next++)
      if (!used.has(next) && (await isFree(next))) ports.push(next);
    return ports;
  };
  const homes = [...saved.homes];
  const members = options.nodes === 1 ? 1 : etcdMembers;
  while (homes.length < homeCount)
    homes.push({ etcd: await take([], members), etcdPeers: await take([], members) });
  const ports: Ports = {
    homes,
    nodes: first,
    sqs,
    sentinel,
    etcd: await take(saved.etcd, etcdMembers),
    etcdPeers: await take(saved.etcdPeers, etcdMembers),
    peers: await take(saved.peers, nodes),
    admin: await take(saved.admin, nodes),
  };
  writeFileSync(path, `${JSON.stringify(ports)}\n`);
  return ports;
}

function readSaved(path: string): SavedPorts {
  try {
    const {
      etcd,
      etcdPeers,
      homes = [],
      peers,
      admin,
    } = JSON.parse(readFileSync(path, "utf8")) as Ports;
    return { etcd, etcdPeers, homes, peers, admin };
  } catch {
    return { etcd: [], etcdPeers: [], homes: [], peers: [], admin: [] };
  }
}
