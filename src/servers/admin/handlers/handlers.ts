/**
 * Assembles the admin service from the files of this folder, and implements the methods that
 * describe or verify the node. Each method validates the request, checks the preconditions of a
 * change, runs it once, and converts the result to a message. Authentication happens earlier.
 * @module
 */

import type { MessageInitShape } from "@bufbuild/protobuf";
import type { HandlerContext } from "@connectrpc/connect";
import { isAlarmEvent } from "../../../base/alarm.ts";
import type { BucketOptions } from "../../../platform/objects/bucket-options.ts";
import {
  KeyringSchema,
  LoadSampleSchema,
  NodeStatusSchema,
  RewriteSchema,
  VerifyResponseSchema,
} from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import type { NodeStatus } from "../../../replica/api/api.ts";
import { listBackup, verifyBackup } from "../backup.ts";
import { BrokenTimes } from "../broken-times.ts";
import { gatherCertificate } from "../certificate.ts";
import { groupNumbers, machinesField } from "../cluster.ts";
import { toMessage } from "../convert.ts";
import type { DataDeps } from "../data/service.ts";
import type { Overview } from "../doctor/overview.ts";
import { OtherGroups } from "../groups.ts";
import { isOperator, principalOf } from "../rights.ts";
import { Streams, watchRewrite } from "../streams.ts";
import { answering, count, type Implementation, invalid, shared } from "./calls.ts";
import { Changes } from "./changes.ts";
import { type ClusterDeps, clusterHandlers } from "./cluster.ts";
import { keyHandlers } from "./keys.ts";
import { type QueueDeps, queueHandlers } from "./queues.ts";

export interface HandlerDeps extends ClusterDeps, QueueDeps {
  readonly overview: Overview;
  /** The values of `--accept-risk`. */
  readonly acceptedRisks?: readonly string[];
  readonly bucket?: BucketOptions;
  readonly data?: DataDeps;
}

function statusMessage(status: NodeStatus): MessageInitShape<typeof NodeStatusSchema> {
  const { log, store, resident, keys: _keys, active: _active, ...same } = status;
  return toMessage(NodeStatusSchema, {
    ...same,
    haltReason: status.haltReason ?? "",
    writesRefused: status.writesRefused ?? "",
    fipsMode: status.fipsMode === true,
    appendfsync: status.appendfsync ?? "",
    clientMode: status.clientMode ?? "",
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

type Surveying = Pick<
  Implementation,
  "getStatus" | "getHealth" | "getLoad" | "listBackup" | "getCertificate"
>;

function surveying(
  { backend, acceptedRisks = [], overview, bucket = {} }: HandlerDeps,
  groups: OtherGroups,
  brokenTimes: BrokenTimes,
): Surveying {
  const list = shared(() => listBackup(backend, brokenTimes));
  const { backupEndpoint: endpoint = "", backupAddressing = "auto" } = bucket;
  const addressing = backupAddressing === "auto" ? "" : backupAddressing;
  return {
    getStatus: answering(async ({ examineMachines }) => ({
      ...(examineMachines && (await machinesField(backend))),
      node: statusMessage(await backend.status()),
      keyring: toMessage(KeyringSchema, backend.keys.keyring()),
      groups: groupNumbers(backend),
    })),
    getHealth: answering(async ({ ownGroupOnly }) => ({
      ...(await overview.health(ownGroupOnly ? null : groups)),
      acceptedRisks: [...acceptedRisks],
    })),
    getLoad: async ({ afterMs }) => {
      const samples = await overview.load(Number(afterMs));
      return { samples: samples.map((sample) => toMessage(LoadSampleSchema, sample)) };
    },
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

function streaming(
  { backend }: HandlerDeps,
  groups: OtherGroups,
  brokenTimes: BrokenTimes,
): Streaming {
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
      streams.run("verify", signal, () => verifyBackup(backend, brokenTimes, full, signal)),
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
  const brokenTimes = new BrokenTimes();
  return groups.route({
    ...keyHandlers(backend, deps.probe, changes),
    ...queueHandlers(deps, changes),
    ...clusterHandlers(deps, changes, groups),
    ...streaming(deps, groups, brokenTimes),
    ...surveying(deps, groups, brokenTimes),
    acknowledgeAlarm: async (request) => {
      const acknowledge = async (): Promise<void> => {
        if (!isAlarmEvent(request.event)) throw invalid("event must be a name from docs/alarms.md");
        await deps.overview.acknowledge(request.event);
      };
      const { applied } = await changes.local(request, "free", acknowledge);
      return { applied };
    },
    checkpoint: async (request) => {
      const { applied } = await changes.local(request, "free", () => backend.checkpoint());
      return { applied };
    },
  });
}
