/**
 * Forwards calls to other groups of the cluster, so that an operator needs only one node. This node
 * checks the credentials and writes the audit log. The other node trusts it, because the connection
 * between them proves that it has a KEK of that group.
 * @module
 */

import { create, type DescMethod, fromBinary, type Message, toBinary } from "@bufbuild/protobuf";
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { AdminService, type GetStatusResponse } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { QueueSchema } from "../../proto/strongroom/admin/v1/queues_pb.ts";
import type { RewriteInfo } from "../../replica/api/key-api.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import { definePeerCall, longCallMsMax } from "../../replica/peers/peer-call.ts";
import type { PeerAddress } from "../../replica/peers/peer-network.ts";
import { toPlain } from "./convert.ts";
import { errorFromWire, wireError } from "./errors.ts";
import { groupHeader } from "./find.ts";

type Service = ServiceImpl<typeof AdminService>;
/** A call from another node has no context. */
type Unary = (request: Message, context?: HandlerContext) => Promise<Message>;

/**
 * Queue calls are not forwarded here, because they need their caller and any node can answer them.
 */
const unaryMethods = AdminService.methods.filter(
  ({ methodKind, input }) => methodKind === "unary" && input.file !== QueueSchema.file,
);

const handlerOf = (service: Service, { localName }: DescMethod): Unary =>
  service[localName as keyof Service] as unknown as Unary;

/** One peer call per method. Its request and its result are protobuf messages. */
const adminCalls = new Map(unaryMethods.map((method) => [method.name, adminCallOf(method)]));

function adminCallOf(method: DescMethod) {
  const properties = { idempotent: false, timeoutMs: longCallMsMax };
  return definePeerCall(
    `admin.${method.name}`,
    properties,
    async (own: Service, bytes: Uint8Array) => {
      const request = fromBinary(method.input, bytes);
      try {
        return toBinary(
          method.output,
          create(method.output, await handlerOf(own, method)(request)),
        );
      } catch (error) {
        throw errorFromWire(wireError(error));
      }
    },
  );
}

/**
 * Finds a live node of a group.
 * @param nodeId - Defaults to the leader, or to any node if there is no leader.
 * @throws SLOTS_GROUP_UNKNOWN, CLUSTER_NO_LEADER.
 */
export function nodeOfGroup(
  { groups, leader }: ClusterMembership,
  group: number,
  nodeId?: string,
): PeerAddress {
  // The directory is only polled, and is seconds behind the log if an etcd member is slow.
  if (nodeId === undefined && group === groups?.own && leader !== null) return { ...leader, group };
  const found = groups?.all.find((one) => one.group === group);
  if (found === undefined) throw new StrongroomError("SLOTS_GROUP_UNKNOWN", `group ${group}`);
  const alive = found.members.filter((one) => one.alive);
  const named = alive.find((one) => one.nodeId === nodeId);
  const member = nodeId === undefined ? (found.leader ?? alive.at(0)) : named;
  if (member === undefined) throw new StrongroomError("CLUSTER_NO_LEADER", `group ${group}`);
  return { ...member, group };
}

/** These methods explain why a group is down, so they must reach its nodes even then. */
const diagnosingMethods = new Set<DescMethod>([
  AdminService.method.examineGroup,
  AdminService.method.getHealth,
]);

/**
 * The last known nodes of a group if none of them counts as alive, otherwise none. They may still
 * be running, because nodes cannot renew their liveness records while their etcd is down.
 */
function silentNodes({ groups }: ClusterMembership, group: number): PeerAddress[] {
  const members = groups?.all.find((one) => one.group === group)?.members ?? [];
  return members.some(({ alive }) => alive) ? [] : members.map((one) => ({ ...one, group }));
}

export class OtherGroups {
  private readonly cluster: ClusterMembership | null;

  constructor(cluster: ClusterMembership | null) {
    this.cluster = cluster;
  }

  /**
   * The group that a call addresses, or null for this node's group. @throws ADMIN_REQUEST_INVALID.
   */
  named({ requestHeader }: HandlerContext): number | null {
    const text = requestHeader.get(groupHeader);
    if (text === null) return null;
    if (!/^\d{1,3}$/.test(text))
      throw new StrongroomError("ADMIN_REQUEST_INVALID", `${groupHeader} must be a number`);
    return Number(text) === (this.cluster?.groups?.own ?? 0) ? null : Number(text);
  }

  /** Serves `own` to the other groups. @returns a service that can also call them. */
  route(own: Service): Service {
    this.cluster?.peers.serve(own, [...adminCalls.values()]);
    const routed = unaryMethods.map((method) => [
      method.localName,
      async (request: Message, context: HandlerContext): Promise<Message> => {
        try {
          const group = this.named(context);
          if (group === null) return await handlerOf(own, method)(request, context);
          return await this.call(group, method, request);
        } catch (error) {
          throw wireError(error, (request as { requestId?: string }).requestId);
        }
      },
    ]);
    return { ...own, ...Object.fromEntries(routed) };
  }

  /** The state of a re-encryption in another group. */
  async rewrite(group: number, keyId: number): Promise<RewriteInfo | null> {
    const method = AdminService.method.getStatus;
    const status = (await this.call(group, method, create(method.input))) as GetStatusResponse;
    const found = status.keyring?.rewrites.find((one) => one.keyId === keyId);
    return found === undefined ? null : (toPlain(found) as RewriteInfo);
  }

  /** Calls a method on a group's leader. */
  async call(group: number, method: DescMethod, request: Message): Promise<Message> {
    if (this.cluster === null) throw new StrongroomError("CLUSTER_NONE");
    const call = adminCalls.get(method.name);
    assert(call !== undefined, "the method is not forwarded");
    const { peers } = this.cluster;
    const bytes = toBinary(method.input, request);
    const silent = diagnosingMethods.has(method) ? silentNodes(this.cluster, group) : [];
    const nodes = silent.length > 0 ? silent : [nodeOfGroup(this.cluster, group)];
    try {
      const replies = nodes.map((node) => peers.atNode(node, call, bytes));
      // If no node answers, report the error of the first one.
      const reply = await Promise.any(replies).catch(() => replies[0]);
      return fromBinary(method.output, reply);
    } catch (cause) {
      if (!("requestId" in request) || !isStrongroomError(cause, "PEER_UNREACHABLE")) throw cause;
      throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", `no reply from group ${group}`, { cause });
    }
  }
}
