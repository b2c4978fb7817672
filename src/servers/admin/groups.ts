// A call for another group:   length u8 | name of the method | request, as protobuf
// Its reply is the response, as protobuf.
/**
 * Passes calls on to other groups of the cluster, so an operator needs only one node. This node
 * checks the credentials and writes the audit log. The other node trusts it, because the connection
 * between them proves that it has a KEK of that group.
 * @module
 */
import { create, type DescMethod, fromBinary, type Message, toBinary } from "@bufbuild/protobuf";
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { AdminService, type GetStatusResponse } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { QueueSchema } from "../../proto/strongroom/admin/v1/queues_pb.ts";
import type { RewriteInfo } from "../../replica/api/key-api.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import { toPlain } from "./convert.ts";
import { errorFromWire, wireError } from "./errors.ts";
import { groupHeader } from "./find.ts";

type Service = ServiceImpl<typeof AdminService>;
/** A call from another node has no context. */
type Unary = (request: Message, context?: HandlerContext) => Promise<Message>;

/** The calls for queues are not passed on: they need their caller, and any node answers them. */
const unaryMethods = AdminService.methods.filter(
  ({ methodKind, input }) => methodKind === "unary" && input.file !== QueueSchema.file,
);

const handlerOf = (service: Service, { localName }: DescMethod): Unary =>
  service[localName as keyof Service] as unknown as Unary;

export class OtherGroups {
  private readonly cluster: ClusterMembership | null;

  constructor(cluster: ClusterMembership | null) {
    this.cluster = cluster;
  }

  /** The group that a call names; null: that of this node. @throws ADMIN_REQUEST_INVALID. */
  named({ requestHeader }: HandlerContext): number | null {
    const text = requestHeader.get(groupHeader);
    if (text === null) return null;
    if (!/^\d{1,3}$/.test(text))
      throw new StrongroomError("ADMIN_REQUEST_INVALID", `${groupHeader} must be a number`);
    return Number(text) === (this.cluster?.groups?.own ?? 0) ? null : Number(text);
  }

  /** Answers the other groups with `own`. @returns a service that also reaches them. */
  route(own: Service): Service {
    if (this.cluster !== null) this.cluster.onAdmin = (request) => answer(own, request);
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

  /** The state of a rewrite in another group. */
  async rewrite(group: number, keyId: number): Promise<RewriteInfo | null> {
    const method = AdminService.method.getStatus;
    const status = (await this.call(group, method, create(method.input))) as GetStatusResponse;
    const found = status.keyring?.rewrites.find((one) => one.keyId === keyId);
    return found === undefined ? null : (toPlain(found) as RewriteInfo);
  }

  /** Calls a method at the leader of a group. */
  async call(group: number, method: DescMethod, request: Message): Promise<Message> {
    if (this.cluster === null) throw new StrongroomError("CLUSTER_NONE");
    const writer = new ByteWriter().u8(method.name.length).bytes(Buffer.from(method.name));
    const bytes = writer.bytes(toBinary(method.input, request)).finish();
    try {
      return fromBinary(method.output, await this.cluster.administer(group, bytes));
    } catch (cause) {
      if (!("requestId" in request) || !isStrongroomError(cause, "PEER_UNREACHABLE")) throw cause;
      throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", `no reply of group ${group}`, { cause });
    }
  }
}

async function answer(own: Service, bytes: Buffer): Promise<Buffer> {
  const reader = new ByteReader(bytes);
  const name = reader.bytes(reader.u8()).toString();
  const method = unaryMethods.find((one) => one.name === name);
  if (method === undefined) throw new StrongroomError("ADMIN_REQUEST_INVALID", "no such method");
  const request = fromBinary(method.input, bytes.subarray(1 + name.length));
  try {
    const response = create(method.output, await handlerOf(own, method)(request));
    return Buffer.from(toBinary(method.output, response));
  } catch (error) {
    throw errorFromWire(wireError(error));
  }
}
