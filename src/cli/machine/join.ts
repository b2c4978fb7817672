/**
 * The first half of `cluster join`, which checks everything and then writes the member file. The
 * changes to etcd follow from that file, so any later start completes them.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type RetryPolicy, retry } from "../../base/retry.ts";
import { abortable } from "../../base/timeout.ts";
import { portsOf } from "../../cluster/machines/addresses.ts";
import { readMemberFile, unwrapSecret } from "../../cluster/machines/member-file.ts";
import type { MachineToken } from "../../cluster/machines/token.ts";
import { type Enrollment, enrollmentCall, probePortsCall } from "../../node/enrollment.ts";
import { probePort } from "../../platform/net/port-probe.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import type { MachineStatus, MemberFile } from "../../replica/api/machine-api.ts";
import { Peers } from "../../replica/peers/peers.ts";
import { passwordDigestOf } from "../../setup/resolve.ts";
import { networkOf } from "./contact.ts";
import type { Host } from "./host.ts";
import { inspectData } from "./init.ts";
import {
  mismatch,
  requireNoOtherDatabase,
  requirePlace,
  requireSameBackup,
  requireUsableData,
} from "./join-checks.ts";
import { requireListeners } from "./listeners.ts";

const whileBusy: RetryPolicy = {
  backoff: 250,
  deadlineMs: 10_000,
  retryIf: (error) => isStrongroomError(error, "PEER_BEHIND", "LOG_UNREACHABLE"),
};

/** True if this command has run before, so that the machine only has to start. */
function isRepeated(host: Host, file: MemberFile, token: MachineToken): boolean {
  const { replace = file.replaces?.name } = host.request.options;
  const isSame = file.etcdId === token.etcdId && file.address === host.own.address;
  const hasMember = file.memberId === "" || host.hasEtcdFiles(file.folder);
  const isActive = file.state === "join" || file.state === "member";
  return isSame && hasMember && isActive && replace === file.replaces?.name;
}

/** @throws JOIN_NO_CONTACT. */
async function enroll(host: Host, peers: Peers, token: MachineToken): Promise<Enrollment> {
  const digest = passwordDigestOf(host.settings);
  const failures: string[] = [];
  for (const [peerAddress, nodeId] of Object.entries(token.nodes))
    try {
      const ask = () => peers.atNode({ nodeId, peerAddress }, enrollmentCall, digest);
      if (peerAddress !== host.own.address) return await retry(keepAliveTime, whileBusy, ask);
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      const { systemCode } = error.facts;
      const isOfTls = systemCode === "EPROTO" || systemCode?.startsWith("ERR_SSL_") === true;
      const why = isOfTls ? "it rejects the token's key" : (systemCode ?? error.message);
      failures.push(`${peerAddress}: ${why}`);
    }
  throw new StrongroomError("JOIN_NO_CONTACT", failures.join("; "));
}

/** Checks the ports to and from another machine. @throws MACHINE_PORT_BLOCKED. */
async function requireReach(host: Host, peers: Peers, other: MachineStatus): Promise<void> {
  const blocked = (from: string, to: string, why: string) =>
    new StrongroomError("MACHINE_PORT_BLOCKED", `from ${from} to ${to}: ${why}`);
  const [ofNode, ...ofEtcd] = portsOf(other.address);
  for (const port of [...(other.isNodeUp ? [ofNode] : []), ...(other.isMemberUp ? ofEtcd : [])]) {
    const failure = await probePort(port);
    if (failure !== null) throw blocked("this machine", port, failure);
  }
  if (!other.isNodeUp) return;
  const { mark, probes: before } = host;
  const { address } = host.own;
  const to = { nodeId: other.nodeId, peerAddress: other.address };
  const failures = await peers.atNode(to, probePortsCall, { address, mark });
  for (const [n, port] of portsOf(address).entries())
    if (host.probes[n] === before[n])
      throw blocked(other.address, port, failures[n] ?? "another machine responds");
}

async function check(host: Host, peers: Peers, token: MachineToken, former?: MemberFile) {
  const data = inspectData(host);
  await requireListeners(host);
  const cluster = await enroll(host, peers, token);
  const { etcdId } = cluster.file;
  if (etcdId !== token.etcdId) mismatch("the token is from before a recovery; get a new one");
  if (data !== null) requireUsableData(cluster, data, former, host.settings["data-dir"]);
  host.say("checking the settings, and the ports in both directions");
  const replace = host.request.options.replace as string | undefined;
  const old = requirePlace(cluster, { address: host.own.address, replace, data });
  requireNoOtherDatabase(host.context.disk, host.settings, token.clusterId);
  if (!cluster.acceptsPassword) mismatch("requirepass is not the cluster's password");
  await requireSameBackup(cluster, host.settings);
  for (const other of cluster.machines) await requireReach(host, peers, other);
  if (old === undefined) return { cluster };
  const nodeId = old.nodeId === data?.nodeId ? "" : old.nodeId;
  return { cluster, replaces: { name: String(replace), memberId: old.memberId, nodeId } };
}

/** Leaves the member file open. @throws JOIN_*, MACHINE_*, KEK_*, CLUSTER_LAST_NODE. */
export async function beginJoin(host: Host, token: MachineToken): Promise<void> {
  const { clusterId, etcdId, peerKeyId } = token;
  // The file of a former member may be wrapped only by KEKs that no longer exist.
  const former = readMemberFile(host.context.disk, host.etcdDir)?.file;
  // A service manager that repeats this command must not undo a removal.
  if (former?.state === "removed") throw new StrongroomError("MACHINE_REMOVED", host.etcdDir);
  if (former !== undefined && isRepeated(host, former, token)) {
    await host.open();
    return host.update({ peerKeyMin: Math.max(host.file.peerKeyMin, peerKeyId) });
  }
  if (former !== undefined && former.clusterId !== clusterId)
    mismatch(
      `${host.etcdDir} belongs to another cluster; if that one is no longer needed, move this ` +
        `directory and ${host.settings["data-dir"]} aside`,
    );
  host.say(`contacting ${Object.keys(token.nodes).join(", ")}`);
  const network = await host.withKeks(({ keks }) => networkOf(token, keks));
  const checking = check(host, new Peers(keepAliveTime, network), token, former);
  const { cluster, ...place } = await abortable(checking, host.signal).finally(network.close);
  const secret = await host.withKeks(async (set) => {
    const missing = cluster.kekIds.filter((id) => set.of(id) === null);
    if (missing.length > 0) mismatch(`this machine lacks the KEK ${missing.join(", ")}`);
    return unwrapSecret(cluster.file, set.keks);
  });
  const voters = cluster.machines.filter((one) => one.isVoter && one.isMemberUp);
  const { wrapped, nodes, predecessors, serial, rollover } = cluster.file;
  const known = { voters: voters.map(({ address }) => address), nodes, peerKeyMin: peerKeyId };
  const authority = { etcdId, wrapped, predecessors, serial, rollover };
  host.create({ state: "join", clusterId, ...authority, ...known, ...place }, secret);
}
