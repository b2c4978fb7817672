/**
 * Implements the methods of the admin service. Each one validates the request, checks the
 * preconditions of a change, runs it once, and converts the result to a message. Authentication
 * happens earlier.
 * @module
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { HandlerContext, ServiceImpl } from "@connectrpc/connect";
import { queueSubject } from "../../audit/event.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Random } from "../../base/ports.ts";
import {
  checkPreconditions,
  type GateKind,
  type KeyringFileProbe,
} from "../../control/preconditions.ts";
import type { BucketOptions } from "../../platform/objects/bucket-options.ts";
import {
  type AdminService,
  type AppliedSchema,
  GetCapabilityResponseSchema,
  GetErasuresResponseSchema,
  GetProofResponseSchema,
  KekSchema,
  KeyEventSchema,
  KeyringSchema,
  LoadSampleSchema,
  NodeStatusSchema,
  RewriteSchema,
  VerifyResponseSchema,
} from "../../proto/strongroom/admin/v1/admin_pb.ts";
import {
  AccessKeySchema,
  ListAccessKeysResponseSchema,
  ListQueuesResponseSchema,
  PeekMessagesResponseSchema,
} from "../../proto/strongroom/admin/v1/queues_pb.ts";
import type { NodeStatus } from "../../replica/api/api.ts";
import type { Applied, RewriteChanged } from "../../replica/api/key-api.ts";
import type { Asker, QueueOperations } from "../../replica/api/queue-api.ts";
import { auditAbout } from "./auditing.ts";
import type { AdminBackend } from "./backend.ts";
import { listBackup, verifyBackup } from "./backup.ts";
import { gatherCertificate } from "./certificate.ts";
import {
  clusterOf,
  compareReplicas,
  describeCluster,
  type EtcdPlace,
  examineGroup,
  groupNumbers,
  machinesField,
  recoverLog,
  removeNode,
} from "./cluster.ts";
import { toMessage } from "./convert.ts";
import { actorOf } from "./data/actor.ts";
import type { DataDeps } from "./data/service.ts";
import type { Overview } from "./doctor/overview.ts";
import { wireError } from "./errors.ts";
import { failOver } from "./failover.ts";
import { OtherGroups } from "./groups.ts";
import { type MutationLimits, Mutations } from "./mutations.ts";
import { isOperator, principalOf } from "./rights.ts";
import { sampleSlots } from "./slot-sample.ts";
import { measureSlots } from "./slot-sizes.ts";
import { beginMigration, removeGroup, slotGroups } from "./slots.ts";
import { Streams, watchRewrite } from "./streams.ts";

export interface HandlerDeps {
  readonly backend: AdminBackend;
  readonly random: Random;
  readonly probe: KeyringFileProbe;
  readonly limits?: MutationLimits;
  readonly overview: Overview;
  /** The values of `--accept-risk`. */
  readonly acceptedRisks?: readonly string[];
  readonly etcd?: EtcdPlace;
  readonly bucket?: BucketOptions;
  readonly data?: DataDeps;
  /** Null until the node is serving clients. */
  readonly queues?: () => QueueOperations | null;
}

type Implementation = ServiceImpl<typeof AdminService>;
type AppliedInit = MessageInitShape<typeof AppliedSchema>;

const reasonBytesMax = 500;
const textBytesMax = 4096;

function invalid(text: string): StrongroomError {
  return new StrongroomError("ADMIN_REQUEST_INVALID", text);
}

function bounded(name: string, text: string, bytesMax = textBytesMax): string {
  const bytes = Buffer.byteLength(text);
  if (bytes >= 1 && bytes <= bytesMax) return text;
  throw invalid(`${name} must be 1 to ${bytesMax} bytes long`);
}

function count(name: string, value: bigint): number {
  if (value <= BigInt(Number.MAX_SAFE_INTEGER)) return Number(value);
  throw invalid(`${name} is too large`);
}

function purposeOf(text: string): "storage" | "log" | "peer" {
  if (text === "storage" || text === "log" || text === "peer") return text;
  throw invalid("purpose must be storage, log or peer");
}

function statusMessage(status: NodeStatus): MessageInitShape<typeof NodeStatusSchema> {
  const { log, store, resident, keys: _keys, active: _active, ...same } = status;
  return toMessage(NodeStatusSchema, {
    ...same,
    haltReason: status.haltReason ?? "",
    writesRefused: status.writesRefused ?? "",
    fipsMode: status.fipsMode === true,
    appendfsync: status.appendfsync ?? "",
    auditKey: status.auditKey ?? "",
    failingJobs: status.failingJobs ?? [],
    logFirst: log.first,
    logLast: log.last,
    logBytes: log.bytes,
    storeBytes: store.bytes,
    storeDeadBytes: store.deadBytes,
    storeSegments: store.segments,
    residentBytes: resident.bytes,
    residentLimitBytes: resident.limit,
    residentDirtyBytes: resident.dirtyBytes,
  });
}

/** A request without protobuf's own fields. */
interface Mutating {
  readonly $typeName: string;
  readonly requestId: string;
}

/**
 * A request's method and content as a string, without its id. An id is valid for only one such
 * string.
 */
function askedBy(request: Mutating): string {
  const { requestId: _, ...rest } = request;
  return JSON.stringify(rest, (_key, value) =>
    typeof value === "bigint" ? value.toString() : value,
  );
}

/** Runs the methods that change something. */
class Changes {
  readonly #deps: HandlerDeps;
  readonly #mutations: Mutations;

  constructor(deps: HandlerDeps) {
    this.#deps = deps;
    this.#mutations = new Mutations(deps.random, deps.limits);
  }

  /** Runs one change. `work` receives the request id. */
  async run<T extends Applied>(
    request: Mutating,
    kind: GateKind | "free",
    work: (requestId: string) => Promise<T>,
  ): Promise<{ readonly applied: AppliedInit; readonly result: T }> {
    let id = "";
    try {
      id = this.#mutations.idOf(request.requestId);
      const result = await this.#mutations.run(id, askedBy(request), async () => {
        const { backend, probe } = this.#deps;
        if (kind !== "free") {
          const { kekConfigured } = backend.keys.capability();
          const { bootstrapped } = backend.keys.keyring();
          await checkPreconditions({ kekConfigured, bootstrapped }, probe, kind);
        }
        return work(id);
      });
      const { appliedIndex, changed } = result;
      return { result, applied: { appliedIndex: BigInt(appliedIndex), changed, requestId: id } };
    } catch (error) {
      throw wireError(error, id);
    }
  }

  /** Runs a change that only affects this node. The response has the applied index at that time. */
  async local<T>(request: Mutating, kind: GateKind | "free", work: () => Promise<T>) {
    const { applied, result } = await this.run(request, kind, async () => {
      const value = await work();
      const { appliedIndex } = this.#deps.backend.keys.keyring();
      return { value, appliedIndex, changed: true };
    });
    return { applied, value: result.value };
  }
}

type Reading = Pick<
  Implementation,
  | "getCapability"
  | "getStatus"
  | "getCluster"
  | "examineGroup"
  | "compareReplicas"
  | "getSlots"
  | "getKeyHistory"
  | "probeKeks"
  | "getProof"
>;

/** Converts the errors of a method to the wire format. */
function answering<Request, Response>(
  work: (request: Request, context: HandlerContext) => Response | Promise<Response>,
) {
  return async (request: Request, context: HandlerContext): Promise<Response> => {
    try {
      return await work(request, context);
    } catch (error) {
      throw wireError(error);
    }
  };
}

function reading({ backend, probe, etcd }: HandlerDeps): Reading {
  const { keys } = backend;
  const sidecarUsable = (): Promise<boolean> =>
    probe().then(
      () => true,
      () => false,
    );
  return {
    getCapability: answering(async () => {
      const capability = keys.capability();
      const usable = capability.sidecarUsable && (await sidecarUsable());
      return toMessage(GetCapabilityResponseSchema, { ...capability, sidecarUsable: usable });
    }),
    getStatus: answering(async ({ examineMachines }) => ({
      ...(examineMachines && (await machinesField(backend))),
      node: statusMessage(await backend.status()),
      keyring: toMessage(KeyringSchema, keys.keyring()),
      groups: groupNumbers(backend),
    })),
    getCluster: answering(({ runningOnly }, context: HandlerContext | undefined) => {
      // A call from another group has no context.
      const byOperator = context !== undefined && isOperator(principalOf(context));
      return describeCluster(backend, { runningOnly, isOperator: byOperator }, etcd);
    }),
    examineGroup: answering(() => examineGroup(backend)),
    compareReplicas: answering(() => compareReplicas(backend)),
    getSlots: answering(async () => ({ groups: await slotGroups(backend) })),
    getKeyHistory: answering(() => ({
      events: keys.history().map((event) => toMessage(KeyEventSchema, event)),
    })),
    probeKeks: answering(async () => ({
      keks: (await keys.probeKeks()).map((kek) => toMessage(KekSchema, kek)),
    })),
    getProof: answering(async ({ keyId }) =>
      toMessage(GetProofResponseSchema, { proof: await keys.proof(keyId) }),
    ),
  };
}

type KeyChanges = Pick<
  Implementation,
  | "bootstrap"
  | "enableStorageEnvelope"
  | "enableLogEnvelope"
  | "rotateKey"
  | "registerWriter"
  | "fenceKey"
  | "retireKey"
  | "skipEntry"
  | "raiseFeatureLevel"
>;

function keyChanges({ backend: { keys } }: HandlerDeps, changes: Changes): KeyChanges {
  return {
    bootstrap: (request) => changes.run(request, "first", (id) => keys.bootstrap(id)),
    enableStorageEnvelope: (request) =>
      changes.run(request, "first", (id) => keys.enableStorage(id)),
    enableLogEnvelope: (request) => changes.run(request, "first", (id) => keys.enableLog(id)),
    rotateKey: async (request) => {
      const { applied, result } = await changes.run(request, "keys", async (id) =>
        keys.rotate(id, purposeOf(request.purpose), request.ifActive, request.withoutKekIds),
      );
      return { applied, keyId: result.keyId };
    },
    registerWriter: (request) => changes.run(request, "keys", (id) => keys.registerWriter(id)),
    fenceKey: (request) => changes.run(request, "keys", (id) => keys.fence(id, request.keyId)),
    retireKey: (request) => changes.run(request, "keys", (id) => keys.retire(id, request.keyId)),
    raiseFeatureLevel: (request) =>
      changes.run(request, "free", (id) => keys.raiseLevel(id, request.level)),
    skipEntry: (request) =>
      changes.run(request, "keys", async (id) => {
        const reason = bounded("reason", request.reason, reasonBytesMax);
        return keys.skip(id, count("index", request.index), reason);
      }),
  };
}

type KekChanges = Pick<Implementation, "addKek" | "removeKek" | "replaceKek">;

function kekChanges({ backend: { keys } }: HandlerDeps, changes: Changes): KekChanges {
  return {
    addKek: async (request) => {
      const { applied, result } = await changes.run(request, "keys", async (id) =>
        keys.addKek(id, bounded("spec", request.spec)),
      );
      return { applied, kekId: result.kekId };
    },
    removeKek: (request) =>
      changes.run(request, "keys", async (id) =>
        keys.removeKek(id, bounded("kek_id", request.kekId), request.ignoreBackup),
      ),
    replaceKek: async (request) => {
      const { applied, result } = await changes.run(request, "keys", async (id) =>
        keys.replaceKek(
          id,
          bounded("kek_id", request.kekId),
          bounded("spec", request.spec),
          request.ignoreBackup,
        ),
      );
      return { applied, kekId: result.kekId };
    },
  };
}

type Rewriting = Pick<
  Implementation,
  "startRewrite" | "pauseRewrite" | "resumeRewrite" | "throttleRewrite" | "cancelRewrite"
>;

/** The default re-encryption rate, which leaves most of the disk's bandwidth to clients. */
const rewriteBytesPerSecondDefault = 16 * 2 ** 20;

function rewriting({ backend: { keys } }: HandlerDeps, changes: Changes): Rewriting {
  const run = async (request: Mutating, work: (id: string) => Promise<RewriteChanged>) => {
    const { applied, result } = await changes.run(request, "keys", work);
    return { applied, rewrite: toMessage(RewriteSchema, result) };
  };
  return {
    startRewrite: (request) =>
      run(request, async (id) => {
        const given = request.bytesPerSecond;
        const speed =
          given === undefined ? rewriteBytesPerSecondDefault : count("bytes_per_second", given);
        return keys.startRewrite(id, request.keyId, speed);
      }),
    pauseRewrite: (request) => run(request, (id) => keys.pauseRewrite(id, request.keyId)),
    resumeRewrite: (request) => run(request, (id) => keys.resumeRewrite(id, request.keyId)),
    throttleRewrite: (request) =>
      run(request, async (id) =>
        keys.throttleRewrite(id, request.keyId, count("bytes_per_second", request.bytesPerSecond)),
      ),
    cancelRewrite: (request) => run(request, (id) => keys.cancelRewrite(id, request.keyId)),
  };
}

type Erasing = Pick<Implementation, "erase" | "getErasures" | "getErasureStatement">;

function erasing({ backend: { erasure } }: HandlerDeps, changes: Changes): Erasing {
  return {
    erase: (request) => changes.run(request, "free", (id) => erasure.erase(id, request)),
    getErasures: answering(async ({ id }) =>
      toMessage(GetErasuresResponseSchema, await erasure.status(id)),
    ),
    getErasureStatement: answering(async ({ id }) => ({ statement: await erasure.statement(id) })),
  };
}

type Queueing = Pick<
  Implementation,
  | ("listQueues" | "peekMessages" | "sendMessage" | "purgeQueue" | "redriveQueue")
  | ("createQueue" | "createAccessKey" | "listAccessKeys" | "deleteAccessKey")
>;

function queueing(deps: HandlerDeps, changes: Changes): Queueing {
  const { queues: find, random } = deps;
  // Any user may request these, so they must not use up the capacity reserved for operators'
  // changes.
  const ofUsers = new Changes(deps);
  const queues = (): QueueOperations => {
    const found = find?.() ?? null;
    if (found === null) throw new StrongroomError("NODE_STARTING", "it is not serving clients yet");
    return found;
  };
  const change = <T>(request: Mutating, context: HandlerContext, work: () => Promise<T>) =>
    (isOperator(principalOf(context)) ? changes : ofUsers).local(request, "free", work);
  const changeQueue = <T>(
    request: Mutating & { readonly queue: string; readonly destination?: string },
    context: HandlerContext,
    work: () => Promise<T>,
  ) =>
    change(request, context, async () => {
      const names = [request.queue, request.destination ?? ""];
      const ids = await Promise.all(names.map((name) => name && queues().idOf(name)));
      auditAbout(context, queueSubject(ids[0], ids[1]));
      return work();
    });
  // An operator remains an operator after logging in as a user. Only reading messages requires that
  // user.
  const askerOf = (context: HandlerContext): Asker => {
    const { isOperator, user } = actorOf(context);
    if (!isOperator && user === null) throw new StrongroomError("QUEUE_FORBIDDEN");
    return isOperator ? null : user;
  };
  return {
    listQueues: answering(async ({ prefix, after }, context) =>
      toMessage(ListQueuesResponseSchema, await queues().list(askerOf(context), { prefix, after })),
    ),
    peekMessages: answering(async ({ queue, count }, context) =>
      toMessage(PeekMessagesResponseSchema, {
        messages: await queues().peek(actorOf(context).user, { queue, count }),
      }),
    ),
    createQueue: async (request, context) => {
      const { queue, attributes } = request;
      const { applied, value } = await change(request, context, async () => {
        const created = await queues().create(askerOf(context), { queue, attributes });
        auditAbout(context, queueSubject(await queues().idOf(queue), ""));
        return created;
      });
      return { applied, created: value };
    },
    sendMessage: async (request, context) => {
      const { queue, body, group } = request;
      const token = request.requestId || random.public(16).toString("hex");
      const { applied, value } = await changeQueue(request, context, () =>
        queues().send(askerOf(context), { queue, body, group, token }),
      );
      return { applied, messageId: value };
    },
    purgeQueue: async (request, context) => {
      const { applied, value } = await changeQueue(request, context, () =>
        queues().purge(askerOf(context), { queue: request.queue }),
      );
      return { applied, deleted: BigInt(value) };
    },
    redriveQueue: async (request, context) => {
      const { queue, destination, rate, cancel } = request;
      const { applied, value } = await changeQueue(request, context, () =>
        queues().redrive(askerOf(context), { queue, destination, rate, cancel }),
      );
      return { applied, count: BigInt(value) };
    },
    createAccessKey: async (request, context) => {
      const { applied, value } = await change(request, context, () =>
        queues().createAccessKey(request.user),
      );
      return { applied, key: toMessage(AccessKeySchema, value), secret: value.secret };
    },
    listAccessKeys: answering(async () =>
      toMessage(ListAccessKeysResponseSchema, { keys: await queues().accessKeys() }),
    ),
    deleteAccessKey: async (request, context) => ({
      applied: (await change(request, context, () => queues().deleteAccessKey(request.id))).applied,
    }),
  };
}

/** Callers share the work in progress, so that concurrent callers cannot multiply it. */
function shared<T>(work: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | null = null;
  return () =>
    (running ??= work().finally(() => {
      running = null;
    }));
}

type Surveying = Pick<
  Implementation,
  "getHealth" | "getLoad" | "sampleSlots" | "measureSlots" | "listBackup" | "getCertificate"
>;

function surveying(
  { backend, acceptedRisks = [], overview, bucket = {} }: HandlerDeps,
  groups: OtherGroups,
): Surveying {
  const list = shared(() => listBackup(backend));
  const { backupEndpoint: endpoint = "", backupAddressing = "auto" } = bucket;
  const addressing = backupAddressing === "auto" ? "" : backupAddressing;
  return {
    getHealth: answering(async ({ ownGroupOnly }) => ({
      ...(await overview.health(ownGroupOnly ? null : groups)),
      acceptedRisks: [...acceptedRisks],
    })),
    getLoad: ({ afterMs }) => ({
      samples: overview.history.samples
        .filter(({ timeMs }) => timeMs > Number(afterMs))
        .map((sample) => toMessage(LoadSampleSchema, sample)),
    }),
    sampleSlots: answering(shared(() => sampleSlots(backend))),
    measureSlots: answering(({ cursor }) => measureSlots(backend, cursor)),
    listBackup: answering(async (_request, context: HandlerContext | undefined) => {
      const listed = await list();
      return context !== undefined && isOperator(principalOf(context))
        ? { ...listed, endpoint, addressing }
        : { ...listed, kekSpecs: [] };
    }),
    getCertificate: answering(async ({ id }) => ({
      certificate: await gatherCertificate(backend, groups, id),
    })),
  };
}

type Streaming = Pick<Implementation, "verify" | "verifyBackup" | "watchRewrite">;

function streaming({ backend }: HandlerDeps, groups: OtherGroups): Streaming {
  const streams = new Streams();
  return {
    async *verify(request, context: HandlerContext) {
      const speed = count("bytes_per_second", request.bytesPerSecond);
      yield* streams.run("verify", context.signal, async function* () {
        if (groups.named(context) !== null)
          throw invalid("connect directly to the node whose data you want to verify");
        for await (const progress of backend.verify(speed))
          yield toMessage(VerifyResponseSchema, progress);
      });
    },
    verifyBackup: ({ full }, { signal }: HandlerContext) =>
      streams.run("verify", signal, () => verifyBackup(backend, full, signal)),
    async *watchRewrite({ keyId }, context: HandlerContext) {
      const { signal } = context;
      yield* streams.run("watch", signal, async function* () {
        const group = groups.named(context);
        const read = () =>
          group === null ? backend.keys.rewrite(keyId) : groups.rewrite(group, keyId);
        for await (const rewrite of watchRewrite(read, signal))
          yield { rewrite: toMessage(RewriteSchema, rewrite) };
      });
    },
  };
}

/** The service for one node. */
export function adminHandlers(deps: HandlerDeps): Implementation {
  const changes = new Changes(deps);
  const { backend } = deps;
  const groups = new OtherGroups(backend.cluster);
  return groups.route({
    ...reading(deps),
    ...keyChanges(deps, changes),
    ...kekChanges(deps, changes),
    ...rewriting(deps, changes),
    ...erasing(deps, changes),
    ...queueing(deps, changes),
    ...streaming(deps, groups),
    ...surveying(deps, groups),
    resyncSidecar: async (request) => {
      const kind = request.apply ? "keys" : "free";
      const { applied, result } = await changes.run(request, kind, (id) =>
        backend.keys.resync(id, request.apply),
      );
      return { applied, steps: [...result.steps], done: result.done };
    },
    pruneBackup: async (request) => {
      const { applied, result } = await changes.run(request, "free", async () =>
        backend.keys.pruneBackup(count("before_ms", request.beforeMs)),
      );
      const { oldestMs, bases, isComplete } = result;
      return { applied, oldestMs: BigInt(oldestMs), bases, isComplete };
    },
    leaveCluster: async (request) => {
      const { applied } = await changes.local(request, "free", async () => {
        await removeNode(backend, request.nodeId);
      });
      return { applied };
    },
    failover: async (request) => {
      const handOver = () => failOver(clusterOf(backend), groups, request);
      const { applied, value } = await changes.local(request, "free", handOver);
      return { applied, leader: value };
    },
    recoverLog: answering((request) => recoverLog(backend, request)),
    checkHome: answering(async ({ group, document, replaceGroup }) => {
      await clusterOf(backend).checkHome(group, Buffer.from(document), replaceGroup);
      return {};
    }),
    removeGroup: async (request) => {
      const remove = () => removeGroup(backend, request);
      return { applied: (await changes.local(request, "free", remove)).applied };
    },
    assignSlots: async (request) => {
      const assign = () => clusterOf(backend).assignSlots();
      const { applied, value } = await changes.local(request, "free", assign);
      return { applied, ...value };
    },
    syncUsers: async (request) => {
      const sync = () => clusterOf(backend).syncUsers(request.source, request.dryRun);
      const { applied, value } = await changes.local(request, "free", sync);
      return { applied, changes: value };
    },
    moveSlots: async (request) => {
      const { applied, value } = await changes.local(request, "free", () =>
        beginMigration(backend, request),
      );
      return { applied, number: BigInt(value) };
    },
    checkpoint: async (request) => {
      const { applied } = await changes.local(request, "free", () => backend.checkpoint());
      return { applied };
    },
  });
}
