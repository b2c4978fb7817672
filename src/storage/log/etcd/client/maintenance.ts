/**
 * Inspects etcd's members and reclaims their space. Deleted keys free space only after a
 * compaction, and only inside a member's file. Defragmentation makes the file smaller, and only the
 * file size counts toward the quota. Hazard: etcd is not trusted, so a node connects only to
 * configured endpoints, never to an address from the list of members.
 * @module
 */
import type { Timings } from "../../../../base/ports.ts";
import { GrpcError, grpcStatus } from "../../../../platform/net/grpc.ts";
import type { StorageMember, StorageReport } from "../../cluster-log.ts";
import { decodeAnswer, EtcdChannel, type EtcdServers } from "./channel.ts";
import { MessageWriter } from "./protobuf.ts";
import { encodeDisarm, method, noSpaceAlarm } from "./requests.ts";
import {
  decodeAlarms,
  decodeMembers,
  decodeStatus,
  type EtcdAlarm,
  type StatusResult,
} from "./responses.ts";

const timeoutMs = 2000;
/** Defragmentation copies the whole file, and the member does not respond in the meantime. */
const defragmentTimeoutMs = 120_000;
/** Defragmentation hardly helps once this fraction of the file is in use. */
const denseShare = 0.95;
const metricsBytesMax = 2 << 20;

async function ask<T>(channel: EtcdChannel, path: string, decode: (answer: Buffer) => T) {
  return decodeAnswer(await channel.call(path, new MessageWriter(), timeoutMs), decode);
}

/** The status of the member in use. @throws GrpcError. */
export function statusOf(channel: EtcdChannel): Promise<StatusResult> {
  return ask(channel, method.status, decodeStatus);
}

function asResult(error: unknown): GrpcError {
  if (!(error instanceof GrpcError)) throw error;
  return error;
}

/** Runs `work` against one member. @returns its result, or the error of a call. */
export async function atMember<T>(
  servers: EtcdServers,
  endpoint: string,
  work: (channel: EtcdChannel) => Promise<T>,
): Promise<T | GrpcError> {
  const channel = new EtcdChannel({ ...servers, endpoints: [endpoint] });
  try {
    return await work(channel);
  } catch (error) {
    return asResult(error);
  } finally {
    channel.close();
  }
}

/**
 * Reads from a member's metrics how often it has synced its write-ahead log, and for how long.
 * https://etcd.io/docs/v3.6/metrics/#disk
 * @returns null if the member does not report that in time.
 */
export async function walSyncsOf(
  { connect, tls }: EtcdServers,
  endpoint: string,
): Promise<Timings | null> {
  const connection = connect(endpoint, tls ?? {});
  const page = await connection.page("/metrics", metricsBytesMax, timeoutMs).catch(asResult);
  connection.close();
  if (page instanceof GrpcError) return null;
  const [count, seconds] = ["count", "sum"].map((part) =>
    Number(
      new RegExp(`^etcd_disk_wal_fsync_duration_seconds_${part} (.+)\\n`, "m").exec(page)?.[1],
    ),
  );
  return Number.isFinite(count + seconds) ? { count, totalMs: 1000 * seconds } : null;
}

/** Defragments the members one at a time, skipping those that do not respond. */
export async function defragment(
  servers: EtcdServers,
  needed: (status: StatusResult) => boolean,
): Promise<void> {
  for (const endpoint of servers.endpoints)
    await atMember(servers, endpoint, async (channel) => {
      if (needed(await statusOf(channel)))
        await channel.call(method.defragment, new MessageWriter(), defragmentTimeoutMs);
    });
}

/**
 * Lets a full etcd accept writes again, provided that enough keys have been deleted. Otherwise etcd
 * raises its alarm again at the next write.
 * @param key - Any key that the user may read.
 * @param before - The result of the last call. If nothing was deleted since, only members with free
 *   space in their files are defragmented again.
 * @returns etcd's revision.
 * @throws GrpcError.
 */
export async function reclaim(channel: EtcdChannel, key: Buffer, before = 0): Promise<number> {
  const get = { kind: "get", key, keysOnly: true } as const;
  const { revision } = await channel.transact({ success: [get] }, timeoutMs);
  const alarms = async (): Promise<EtcdAlarm[]> =>
    (await ask(channel, method.alarm, decodeAlarms)).filter(({ kind }) => kind === noSpaceAlarm);
  // Another node has already reclaimed the space.
  if ((await alarms()).length === 0) return before;
  await channel.compact(revision, defragmentTimeoutMs);
  await defragment(
    channel.servers,
    ({ fileBytes, usedBytes }) => revision !== before || usedBytes < denseShare * fileBytes,
  );
  for (const { member } of await alarms())
    await channel.call(method.alarm, encodeDisarm(member), timeoutMs);
  return revision;
}

/** Clears all alarms, whatever has caused them. @throws GrpcError. */
export async function clearAlarms(channel: EtcdChannel): Promise<void> {
  for (const { member, kind } of await ask(channel, method.alarm, decodeAlarms))
    await channel.call(method.alarm, encodeDisarm(member, kind), timeoutMs);
}

/** These strings are untrusted and end up in an operator's terminal. */
const printable = (text: string): string => text.slice(0, 200).replace(/[^\x20-\x7e]/g, "?");

type Attempt = <T>(work: (channel: EtcdChannel) => Promise<T>) => Promise<T | GrpcError>;

/**
 * The queries share a connection, because on a busy machine a handshake and a login for each of
 * them would use up the timeout, and a healthy etcd would seem to have no quorum.
 */
async function queryMember(servers: EtcdServers, endpoint: string, key: Buffer) {
  const get = { kind: "get", key, keysOnly: true } as const;
  const query = (attempt: Attempt) =>
    Promise.all([
      attempt((channel) => channel.transact({ success: [get] }, timeoutMs)),
      attempt(statusOf),
      attempt((channel) => ask(channel, method.members, decodeMembers)),
      attempt((channel) => ask(channel, method.alarm, decodeAlarms)),
    ]);
  const shared = new EtcdChannel({ ...servers, endpoints: [endpoint] });
  const results = await query((work) => work(shared).catch(asResult)).finally(() => shared.close());
  const errors = results.filter((result) => result instanceof GrpcError);
  const hasTimedOut = errors.some(({ status }) => status === grpcStatus.deadlineExceeded);
  if (errors.length === 0 || hasTimedOut) return results;
  // An early failure closes the connection, which may have cut off the other queries.
  return query((work) => atMember(servers, endpoint, work));
}

async function examineMember(servers: EtcdServers, endpoint: string, key: Buffer) {
  const [read, status, members, alarms] = await queryMember(servers, endpoint, key);
  const known = <T>(result: T | GrpcError) => (result instanceof GrpcError ? null : result);
  const failure = read instanceof GrpcError ? printable(read.message) : "";
  return {
    endpoint,
    failure,
    status: known(status),
    members: known(members),
    alarms: known(alarms),
  };
}

/**
 * Queries every configured member. Takes about two seconds if one does not respond.
 * @param key - Any key that the user may read.
 * @param quotaBytes - The quota to assume for members that do not report one.
 */
export async function examine(
  servers: EtcdServers,
  key: Buffer,
  quotaBytes: number,
): Promise<Omit<StorageReport, "copies">> {
  const found = await Promise.all(servers.endpoints.map((one) => examineMember(servers, one, key)));
  const listed = found.find(({ members }) => members !== null)?.members ?? [];
  const nameOf = (id: bigint | undefined): string =>
    printable(listed.find((one) => one.id === id)?.name || (id?.toString(16) ?? ""));
  const alarms = found.find((one) => one.alarms !== null)?.alarms ?? [];
  return {
    clusterId: found.find(({ status }) => status !== null)?.status?.cluster.toString(16) ?? "",
    endpoints: found.map(
      ({ endpoint, failure, status }): StorageMember => ({
        endpoint,
        failure,
        name: nameOf(status?.member),
        usedBytes: status?.usedBytes ?? 0,
        fileBytes: status?.fileBytes ?? 0,
        quotaBytes: status === null ? 0 : status.quotaBytes || quotaBytes,
      }),
    ),
    members: listed.map(({ id }) => nameOf(id)),
    alarms: alarms.map(({ member, kind }) => ({
      member: nameOf(member),
      kind: kind === noSpaceAlarm ? "NOSPACE" : "CORRUPT",
    })),
  };
}
