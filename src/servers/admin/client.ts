/**
 * A client of the admin service, which connects to a node by its data directory or by its address.
 * It converts responses to plain objects and errors to the StrongroomError that the node threw.
 * Every change has a request id, so that a lost response can be requested again.
 * @module
 */
import { randomBytes } from "node:crypto";
import type { DescMessage, MessageShape } from "@bufbuild/protobuf";
import { type Client, ConnectError, createClient } from "@connectrpc/connect";
import { StrongroomError } from "../../base/errors.ts";
import type { VerifyProgress } from "../../key-management/verify-node.ts";
import { AdminService, type GetStatusResponse } from "../../proto/strongroom/admin/v1/admin_pb.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import type {
  Applied,
  Capability,
  KekInfo,
  KeyEvent,
  KeyringInfo,
  Proof,
  ResyncReport,
  RewriteInfo,
} from "../../replica/api/key-api.ts";
import { type Plain, toPlain } from "./convert.ts";
import { errorFromWire } from "./errors.ts";
import type { AdminTarget } from "./find.ts";
import { transportTo } from "./transport.ts";

export { type AdminTarget, findNode } from "./find.ts";

/** A completed change, and the id to request its result again. */
export type Done = Applied & { readonly requestId: string };
export type RewriteDone = Done & { readonly rewrite: RewriteInfo };

/** A running process of a node in the cluster. */
export interface ClusterMember {
  readonly nodeId: string;
  readonly incarnation: string;
  readonly clientAddress: string;
  readonly peerAddress: string;
  readonly durableIndex: number;
  readonly alive: boolean;
  readonly leads: boolean;
  /** The node that answered. */
  readonly self: boolean;
  readonly state: string;
  readonly appliedIndex: number;
  /** Reason of a halt, or the error that writes get; empty if there is none. */
  readonly problem: string;
  /** The node's group, and the hash slots of that group, such as "0-5460,9000" or "none". */
  readonly group: number;
  readonly slots: string;
}

/** A group of nodes, which owns some of the hash slots. */
export interface SlotGroup {
  readonly group: number;
  /** Such as `0-8191,9000`, or `none`. */
  readonly slots: string;
  /** Address for clients; empty if no node leads. */
  readonly leader: string;
  /** The last move from this group. */
  readonly move?: SlotMove | undefined;
}

export interface SlotMove {
  readonly number: number;
  readonly state: string;
  readonly target: number;
  readonly slots: string;
  /** Why the source has kept the slots: the message of a StrongroomError; else empty. */
  readonly problem: string;
}

export interface AdminStatus {
  readonly node: NodeStatus;
  readonly keyring: KeyringInfo;
}

/** All methods of the service. Without a `requestId`, the client generates one. */
export interface AdminClient {
  capability(): Promise<Capability>;
  status(): Promise<AdminStatus>;
  history(): Promise<readonly KeyEvent[]>;
  cluster(): Promise<readonly ClusterMember[]>;
  /** Numbers of all groups; none for a single node. */
  groups(): Promise<readonly number[]>;
  /** The settings `etcd` and `etcd-root` of the node. */
  etcd(): Promise<{ readonly etcdEndpoints: readonly string[]; readonly etcdRoot: string }>;
  slots(): Promise<readonly SlotGroup[]>;
  probeKeks(): Promise<readonly KekInfo[]>;
  proof(keyId: number): Promise<Proof>;
  /** @param bytesPerSecond - 0: the node's own default. */
  verify(bytesPerSecond: number, signal?: AbortSignal): AsyncIterable<VerifyProgress>;

  bootstrap(requestId?: string): Promise<Done>;
  enableStorage(requestId?: string): Promise<Done>;
  enableLog(requestId?: string): Promise<Done>;
  rotate(
    purpose: "storage" | "log",
    ifActive?: number,
    requestId?: string,
    /** Ids of KEKs that will not wrap the new key. */
    without?: readonly string[],
  ): Promise<Done & { readonly keyId: number }>;
  registerWriter(requestId?: string): Promise<Done>;
  addKek(spec: string, requestId?: string): Promise<Done & { readonly kekId: string }>;
  removeKek(kekId: string, requestId?: string): Promise<Done>;
  replaceKek(
    kekId: string,
    spec: string,
    requestId?: string,
  ): Promise<Done & { readonly kekId: string }>;
  fence(keyId: number, requestId?: string): Promise<Done>;
  retire(keyId: number, requestId?: string): Promise<Done>;
  skip(index: number, reason: string, requestId?: string): Promise<Done>;

  /** @param bytesPerSecond - 0: no limit; undefined: the node's default. */
  startRewrite(keyId: number, bytesPerSecond?: number, requestId?: string): Promise<RewriteDone>;
  pauseRewrite(keyId: number, requestId?: string): Promise<RewriteDone>;
  resumeRewrite(keyId: number, requestId?: string): Promise<RewriteDone>;
  throttleRewrite(keyId: number, bytesPerSecond: number, requestId?: string): Promise<RewriteDone>;
  cancelRewrite(keyId: number, requestId?: string): Promise<RewriteDone>;
  /** The current state, and each new state until the rewrite ends. */
  watchRewrite(keyId: number, signal?: AbortSignal): AsyncIterable<RewriteInfo>;

  resync(apply: boolean, requestId?: string): Promise<Done & ResyncReport>;
  checkpoint(requestId?: string): Promise<Done>;
  /** Begins to move slots. `slots` has the result. */
  moveSlots(
    move: { readonly source: number; readonly target: number; readonly slots: string },
    requestId?: string,
  ): Promise<Done & { readonly number: number }>;
  /** @param nodeId - Empty: the node to which this client is connected. */
  leaveCluster(nodeId: string, requestId?: string): Promise<Done>;
}

/** A new request id. Keep it until the result of the change is known. */
export function drawRequestId(): string {
  return randomBytes(16).toString("hex");
}

/** True if the request may have reached the node, so that the change may have happened. */
function maybeSent(error: unknown): boolean {
  const { code } = (ConnectError.from(error).cause ?? {}) as NodeJS.ErrnoException;
  return code !== undefined && !["ECONNREFUSED", "ENOTFOUND", "ENOENT"].includes(code);
}

type Raw = Client<typeof AdminService>;
type AppliedMessage = { readonly applied?: { readonly requestId: string } | undefined };

/** Makes one call and returns the response as a plain object. */
async function ask<M extends MessageShape<DescMessage>>(call: Promise<M>): Promise<Plain<M>> {
  try {
    return toPlain(await call);
  } catch (error) {
    throw errorFromWire(error);
  }
}

/**
 * Makes one change and returns the response as a plain object, with the fields of `applied` in it.
 */
async function change<M extends MessageShape<DescMessage> & AppliedMessage>(
  id: string | undefined,
  call: (request: { readonly requestId: string }) => Promise<M>,
): Promise<Done & Omit<Plain<M>, "applied">> {
  const requestId = id ?? drawRequestId();
  try {
    const { applied, ...rest } = toPlain(await call({ requestId })) as Plain<M> & {
      readonly applied: Done;
    };
    return { ...applied, ...rest } as Done & Omit<Plain<M>, "applied">;
  } catch (error) {
    const coded = errorFromWire(error);
    if (coded.code !== "ADMIN_NOT_RUNNING" || !maybeSent(error)) throw coded;
    throw new StrongroomError("ADMIN_OUTCOME_UNKNOWN", `request ${requestId}`, { cause: error });
  }
}

async function* stream<M, T>(messages: AsyncIterable<M>, one: (message: M) => T) {
  let begun = false;
  try {
    for await (const message of messages) {
      begun = true;
      yield one(message);
    }
  } catch (error) {
    const coded = errorFromWire(error);
    if (!begun || coded.code !== "ADMIN_NOT_RUNNING") throw coded;
    throw new StrongroomError("ADMIN_STREAM_BROKEN", "", { cause: error });
  }
}

/** Converts the response to the status type that the node uses internally. */
function statusOf(message: Plain<GetStatusResponse>): AdminStatus {
  const keyring = message.keyring as KeyringInfo;
  const node = message.node as Plain<NonNullable<GetStatusResponse["node"]>>;
  const { haltReason, writesRefused } = node;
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
    primitives: node.primitives as NodeStatus["primitives"],
  };
  return { node: status, keyring };
}

type Rewriting = Pick<
  AdminClient,
  "startRewrite" | "pauseRewrite" | "resumeRewrite" | "throttleRewrite" | "cancelRewrite"
>;

function rewriting(raw: Raw): Rewriting {
  type Answer = Promise<RewriteDone>;
  return {
    startRewrite: (keyId, speed, requestId) => {
      const bytesPerSecond = speed === undefined ? {} : { bytesPerSecond: BigInt(speed) };
      const request = { keyId, ...bytesPerSecond };
      return change(requestId, (id) => raw.startRewrite({ ...request, ...id })) as Answer;
    },
    pauseRewrite: (keyId, requestId) =>
      change(requestId, (id) => raw.pauseRewrite({ keyId, ...id })) as Answer,
    resumeRewrite: (keyId, requestId) =>
      change(requestId, (id) => raw.resumeRewrite({ keyId, ...id })) as Answer,
    throttleRewrite: (keyId, speed, requestId) => {
      const request = { keyId, bytesPerSecond: BigInt(speed) };
      return change(requestId, (id) => raw.throttleRewrite({ ...request, ...id })) as Answer;
    },
    cancelRewrite: (keyId, requestId) =>
      change(requestId, (id) => raw.cancelRewrite({ keyId, ...id })) as Answer,
  };
}

type Reading = Pick<
  AdminClient,
  | "capability"
  | "status"
  | "cluster"
  | "groups"
  | "etcd"
  | "slots"
  | "history"
  | "probeKeks"
  | "proof"
  | "verify"
  | "watchRewrite"
>;

function reading(raw: Raw): Reading {
  const options = (signal?: AbortSignal) =>
    signal === undefined ? { timeoutMs: 0 } : { timeoutMs: 0, signal };
  return {
    capability: async () => (await ask(raw.getCapability({}))) as Capability,
    status: async () => statusOf(await ask(raw.getStatus({}))),
    cluster: async () => (await ask(raw.getCluster({}))).members,
    groups: async () => (await ask(raw.getStatus({}))).groups,
    etcd: () => ask(raw.getCluster({})),
    slots: async () => (await ask(raw.getSlots({}))).groups,
    history: async () => (await ask(raw.getKeyHistory({}))).events as readonly KeyEvent[],
    probeKeks: async () => (await ask(raw.probeKeks({}))).keks,
    proof: async (keyId) => (await ask(raw.getProof({ keyId }))).proof as Proof,
    verify: (speed, signal) =>
      stream(
        raw.verify({ bytesPerSecond: BigInt(speed) }, options(signal)),
        (message) => toPlain(message) as VerifyProgress,
      ),
    watchRewrite: (keyId, signal) =>
      stream(
        raw.watchRewrite({ keyId }, options(signal)),
        (message) => toPlain(message).rewrite as RewriteInfo,
      ),
  };
}

/** A client of one node. It connects for each call and keeps no connection open. */
export function connectAdmin(target: AdminTarget): AdminClient {
  const raw = createClient(AdminService, transportTo(target));
  return {
    ...reading(raw),
    ...rewriting(raw),
    bootstrap: (requestId) => change(requestId, (id) => raw.bootstrap(id)),
    enableStorage: (requestId) => change(requestId, (id) => raw.enableStorageEnvelope(id)),
    enableLog: (requestId) => change(requestId, (id) => raw.enableLogEnvelope(id)),
    rotate: (purpose, ifActive = 0, requestId, without = []) =>
      change(requestId, (id) =>
        raw.rotateKey({ purpose, ifActive, withoutKekIds: [...without], ...id }),
      ),
    registerWriter: (requestId) => change(requestId, (id) => raw.registerWriter(id)),
    addKek: (spec, requestId) => change(requestId, (id) => raw.addKek({ spec, ...id })),
    removeKek: (kekId, requestId) => change(requestId, (id) => raw.removeKek({ kekId, ...id })),
    replaceKek: (kekId, spec, requestId) =>
      change(requestId, (id) => raw.replaceKek({ kekId, spec, ...id })),
    fence: (keyId, requestId) => change(requestId, (id) => raw.fenceKey({ keyId, ...id })),
    retire: (keyId, requestId) => change(requestId, (id) => raw.retireKey({ keyId, ...id })),
    skip: (index, reason, requestId) =>
      change(requestId, (id) => raw.skipEntry({ index: BigInt(index), reason, ...id })),
    resync: (apply, requestId) => change(requestId, (id) => raw.resyncSidecar({ apply, ...id })),
    checkpoint: (requestId) => change(requestId, (id) => raw.checkpoint(id)),
    moveSlots: (move, requestId) => change(requestId, (id) => raw.moveSlots({ ...move, ...id })),
    leaveCluster: (nodeId, requestId) =>
      change(requestId, (id) => raw.leaveCluster({ nodeId, ...id })),
  };
}
