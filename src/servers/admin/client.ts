/**
 * A client for the admin service, which connects to a node by its data directory or its address. It
 * converts responses to plain objects, and errors to the StrongroomError that the node threw. Every
 * change has a request id, so that it can be retried after a lost response.
 * @module
 */

import type { DescMessage, DescMethod, Message, MessageShape } from "@bufbuild/protobuf";
import { type CallOptions, ConnectError, createClient } from "@connectrpc/connect";
import { StrongroomError } from "../../base/errors.ts";
import type { VerifyProgress } from "../../key-management/verify-node.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import type * as proto from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { AdminService } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import { SessionService } from "../../proto/strongroom/admin/v1/session_pb.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import type { BackupStatus } from "../../replica/api/backup-api.ts";
import type {
  Applied,
  KeyEvent,
  KeyringInfo,
  Proof,
  RewriteInfo,
} from "../../replica/api/key-api.ts";
import { type Plain, toMessage, toPlain } from "./convert.ts";
import { errorFromWire } from "./errors.ts";
import type { AdminTarget } from "./find.ts";
import { transportTo } from "./transport.ts";

export { type AdminTarget, findNode } from "./find.ts";

/** A completed change, with the id that retrieves its result again. */
export type Done = Applied & { readonly requestId: string };
export type RewriteDone = Response<proto.StartRewriteResponse>;
export type ClusterMember = Plain<proto.ClusterMember>;
export type MachineReport = Plain<proto.MachineReport>;
export type EtcdReport = Plain<proto.EtcdReport>;
export type ExaminedNode = Plain<proto.ExaminedNode>;
export type SlotGroup = Plain<proto.SlotGroup>;
export type SlotMove = Plain<proto.SlotMove>;

interface AdminStatus {
  /** Present only on request, and only if the cluster runs its own etcd. */
  readonly machines?: MachineReport;
  readonly node: NodeStatus;
  readonly keyring: KeyringInfo;
}

/** Response fields that are always present and have a narrower type than the schema declares. */
interface KnownFields {
  readonly events: readonly KeyEvent[];
  readonly keyring: KeyringInfo;
  readonly phase: VerifyProgress["phase"];
  readonly proof: Proof;
  readonly rewrite: RewriteInfo;
}

type Request<M> = { readonly [Field in keyof Plain<M>]?: Plain<M>[Field] | undefined };
type Response<M> = Omit<Plain<M>, keyof KnownFields | "applied"> &
  Pick<KnownFields, keyof M & keyof KnownFields> &
  ("applied" extends keyof M ? Done : unknown);

type Call<Method extends Pick<DescMethod, "input" | "output" | "methodKind">> =
  Method["methodKind"] extends "unary"
    ? (
        request?: Request<MessageShape<Method["input"]>>,
      ) => Promise<Response<MessageShape<Method["output"]>>>
    : (
        request: Request<MessageShape<Method["input"]>>,
        signal?: AbortSignal,
      ) => AsyncIterable<Response<MessageShape<Method["output"]>>>;

type Methods = typeof AdminService.method;

/**
 * All methods of admin.proto, with plain objects. A field that a request omits has its default. A
 * change without a `requestId` gets a new one, and its response has the fields of `Done`.
 */
export type AdminClient = { readonly [Name in keyof Methods]: Call<Methods[Name]> } & {
  /** The response of `getStatus` in the form that the node uses internally. */
  status(request?: { readonly examineMachines: boolean }): Promise<AdminStatus>;
};

/** Generates a new request id. The caller must keep it until the result of the change is known. */
function drawRequestId(): string {
  return systemRandom.public(16).toString("hex");
}

/** True if the request may have reached the node, so that the change may have happened. */
function maybeSent(error: unknown): boolean {
  const { code } = (ConnectError.from(error).cause ?? {}) as NodeJS.ErrnoException;
  return code !== undefined && !["ECONNREFUSED", "ENOTFOUND", "ENOENT"].includes(code);
}

/** The generated function for a method. */
type RawCall<Result> = (request: Message, options?: CallOptions) => Result;

function unary(input: DescMessage, call: RawCall<Promise<{ readonly applied?: Done }>>) {
  return async (request: { readonly requestId?: string } = {}) => {
    const requestId = "requestId" in input.field ? (request.requestId ?? drawRequestId()) : null;
    const message = toMessage(input, { ...request, requestId });
    try {
      const { applied, ...rest } = toPlain(await call(message));
      return { ...applied, ...rest };
    } catch (error) {
      const coded = errorFromWire(error);
      if (requestId === null || coded.code !== "ADMIN_NOT_RUNNING" || !maybeSent(error))
        throw coded;
      throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", `request ${requestId}`, { cause: error });
    }
  };
}

/** Converts the errors of a stream to those that the node threw. */
export async function* streamErrors<T>(messages: AsyncIterable<T>): AsyncGenerator<T> {
  let begun = false;
  try {
    for await (const message of messages) {
      begun = true;
      yield message;
    }
  } catch (error) {
    const coded = errorFromWire(error);
    if (!begun || coded.code !== "ADMIN_NOT_RUNNING") throw coded;
    throw new StrongroomError("ADMIN_STREAM_BROKEN", "", { cause: error });
  }
}

function streaming(input: DescMessage, call: RawCall<AsyncIterable<Message>>) {
  return async function* (request: object, signal?: AbortSignal) {
    const options = signal === undefined ? { timeoutMs: 0 } : { timeoutMs: 0, signal };
    for await (const message of streamErrors(call(toMessage(input, request), options)))
      yield toPlain(message);
  };
}

function statusOf(message: Response<proto.GetStatusResponse>): AdminStatus {
  const { keyring, machines } = message;
  const node = message.node as Plain<proto.NodeStatus>;
  const { haltReason, writesRefused, failingJobs } = node;
  const keys = keyring.keys.flatMap(({ id, purpose, state, bytes, records }) =>
    state === "clear" ? [] : [{ id, purpose, state, bytes, records }],
  );
  const status: NodeStatus = {
    nodeId: node.nodeId,
    clusterId: node.clusterId,
    encryption: node.encryption,
    state: node.state as NodeStatus["state"],
    ...(haltReason === "" ? {} : { haltReason }),
    ...(writesRefused === "" ? {} : { writesRefused }),
    appliedIndex: node.appliedIndex,
    durableIndex: node.durableIndex,
    log: { first: node.logFirst, last: node.logLast, bytes: node.logBytes },
    store: {
      bytes: node.storeBytes,
      deadBytes: node.storeDeadBytes,
      segments: node.storeSegments,
    },
    resident: {
      bytes: node.residentBytes,
      limit: node.residentLimitBytes,
      dirtyBytes: node.residentDirtyBytes,
    },
    active: keyring.active,
    keys,
    featureLevel: node.featureLevel,
    featureLevelMax: node.featureLevelMax,
    primitives: node.primitives as NodeStatus["primitives"],
    ...(node.fipsMode && { fipsMode: true }),
    ...(node.clientMode === "" ? {} : { clientMode: node.clientMode as "standalone" | "cluster" }),
    ...(node.auditKey === "" ? {} : { auditKey: node.auditKey }),
    ...(failingJobs.length === 0 ? {} : { failingJobs }),
    ...(node.appendfsync === "everysec" ? { appendfsync: "everysec" as const } : {}),
    ...(node.backup === undefined ? {} : { backup: node.backup as BackupStatus }),
  };
  return { node: status, keyring, ...(machines && { machines }) };
}

/** A one-time token that logs a browser in to the console. */
export async function createLoginToken(target: AdminTarget) {
  try {
    return await createClient(SessionService, transportTo(target)).createLoginToken({});
  } catch (error) {
    throw errorFromWire(error);
  }
}

/** A client for one node. It connects for each call and keeps no connection open. */
export function connectAdmin(target: AdminTarget): AdminClient {
  const raw = createClient(AdminService, transportTo(target));
  const calls = AdminService.methods.map(({ localName, methodKind, input }) => {
    const call = raw[localName as keyof Methods] as RawCall<never>;
    return [localName, methodKind === "unary" ? unary(input, call) : streaming(input, call)];
  });
  const client: AdminClient = {
    ...Object.fromEntries(calls),
    status: async (request) => statusOf(await client.getStatus(request)),
  };
  return client;
}
