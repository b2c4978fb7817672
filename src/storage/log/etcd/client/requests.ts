/**
 * Encodes requests for etcd's v3 API. The field numbers come from
 * https://github.com/etcd-io/etcd/blob/main/api/etcdserverpb/rpc.proto.
 * @module
 */
import { MessageWriter } from "./protobuf.ts";

export const method = {
  transaction: "/etcdserverpb.KV/Txn",
  compact: "/etcdserverpb.KV/Compact",
  watch: "/etcdserverpb.Watch/Watch",
  authenticate: "/etcdserverpb.Auth/Authenticate",
  roles: "/etcdserverpb.Auth/RoleList",
  alarm: "/etcdserverpb.Maintenance/Alarm",
  status: "/etcdserverpb.Maintenance/Status",
  moveLeader: "/etcdserverpb.Maintenance/MoveLeader",
  members: "/etcdserverpb.Cluster/MemberList",
  addMember: "/etcdserverpb.Cluster/MemberAdd",
  promoteMember: "/etcdserverpb.Cluster/MemberPromote",
  updateMember: "/etcdserverpb.Cluster/MemberUpdate",
  removeMember: "/etcdserverpb.Cluster/MemberRemove",
  defragment: "/etcdserverpb.Maintenance/Defragment",
} as const;

const results = { equal: 0, greater: 1, less: 2 } as const;
/** Revision 0 means that the key does not exist. */
const revisions = { created: 1, modified: 2 } as const;
const valueTarget = 3;

/** If `end` is given, the range covers all keys from `key` up to but excluding `end`. */
export interface EtcdKeyRange {
  readonly key: Buffer;
  readonly end?: Buffer;
}

/** In a range every existing key must satisfy the comparison. An empty range compares as 0. */
export interface RevisionComparison extends EtcdKeyRange {
  readonly revision: keyof typeof revisions;
  readonly is: keyof typeof results;
  readonly to: number;
}

export type Comparison = RevisionComparison | { readonly key: Buffer; readonly value: Uint8Array };

/**
 * Succeeds if the key was last written at this revision or, for revision 0, if it does not exist.
 */
export function writtenAt(key: Buffer, revision: number): RevisionComparison {
  return { key, revision: "modified", is: "equal", to: revision };
}

interface Put {
  readonly kind: "put";
  readonly key: Buffer;
  readonly value: Uint8Array;
}

export interface Get extends EtcdKeyRange {
  readonly kind: "get";
  /** Maximum number of keys. Default: all. */
  readonly limit?: number;
  readonly keysOnly?: boolean;
}

export interface Delete extends EtcdKeyRange {
  readonly kind: "delete";
}

/** Gives an existing key a new revision without changing its value. */
interface Touch {
  readonly kind: "touch";
  readonly key: Buffer;
}

export type Operation = Put | Get | Delete | Touch;

/** Atomically runs `success` if all comparisons succeed, and `failure` otherwise. */
export interface EtcdTransaction {
  readonly compare?: readonly Comparison[];
  readonly success: readonly Operation[];
  readonly failure?: readonly Operation[];
}

function encodeRange(message: MessageWriter, { key, end }: EtcdKeyRange): MessageWriter {
  return message.data(1, key).data(2, end ?? Buffer.alloc(0));
}

function encodeOperation(operation: Operation): MessageWriter {
  const { kind } = operation;
  const inner = new MessageWriter();
  if (kind === "put") {
    inner.data(1, operation.key).data(2, operation.value);
    return new MessageWriter().message(2, inner);
  }
  if (kind === "touch")
    return new MessageWriter().message(2, inner.data(1, operation.key).integer(5, 1));
  encodeRange(inner, operation);
  if (kind === "delete") return new MessageWriter().message(3, inner);
  inner.integer(3, operation.limit ?? 0).integer(8, operation.keysOnly === true ? 1 : 0);
  return new MessageWriter().message(1, inner);
}

function encodeComparison(comparison: Comparison): MessageWriter {
  const message = new MessageWriter();
  if ("value" in comparison) {
    message.integer(1, results.equal).integer(2, valueTarget);
    return message.data(3, comparison.key).data(7, comparison.value);
  }
  const target = revisions[comparison.revision];
  message.integer(1, results[comparison.is]).integer(2, target);
  message.data(3, comparison.key).member(4 + target, comparison.to);
  return comparison.end === undefined ? message : message.data(64, comparison.end);
}

export function encodeTransaction(transaction: EtcdTransaction): MessageWriter {
  const message = new MessageWriter();
  for (const one of transaction.compare ?? []) message.message(1, encodeComparison(one));
  for (const one of transaction.success) message.message(2, encodeOperation(one));
  for (const one of transaction.failure ?? []) message.message(3, encodeOperation(one));
  return message;
}

/**
 * Watches a range, starting at a revision. The server may split the changes of one revision over
 * several responses, so that no response is much larger than a request.
 */
export function encodeWatch(range: EtcdKeyRange, fromRevision: number): MessageWriter {
  const create = encodeRange(new MessageWriter(), range).integer(3, fromRevision);
  return new MessageWriter().message(1, create.integer(8, 1));
}

/** Discards older revisions. The call returns once their space has been freed. */
export function encodeCompaction(revision: number): MessageWriter {
  return new MessageWriter().integer(1, revision).integer(2, 1);
}

export function encodeLogin(user: string, password: string): MessageWriter {
  return new MessageWriter().data(1, Buffer.from(user)).data(2, Buffer.from(password));
}

/** The alarm type that a member raises when it exceeds its quota. */
export const noSpaceAlarm = 1;

/** Clears an alarm for one member. etcd ignores the request unless the member id matches. */
export function encodeDisarm(member: bigint, kind = noSpaceAlarm): MessageWriter {
  const deactivate = 2;
  return new MessageWriter().integer(1, deactivate).wide(2, member).integer(3, kind);
}
