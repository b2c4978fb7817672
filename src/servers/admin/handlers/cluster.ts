/**
 * The admin methods for the nodes, groups and slots of a cluster.
 * @module
 */

import type { HandlerContext } from "@connectrpc/connect";
import type { AdminBackend } from "../backend.ts";
import {
  clusterOf,
  compareReplicas,
  describeCluster,
  type EtcdPlace,
  examineGroup,
  recoverLog,
  removeNode,
} from "../cluster.ts";
import { failOver } from "../failover.ts";
import type { OtherGroups } from "../groups.ts";
import { isOperator, principalOf } from "../rights.ts";
import { sampleSlots } from "../slot-sample.ts";
import { measureSlots } from "../slot-sizes.ts";
import { beginMigration, removeGroup, slotGroups } from "../slots.ts";
import { answering, type Implementation, shared } from "./calls.ts";
import type { Changes } from "./changes.ts";

export interface ClusterDeps {
  readonly backend: AdminBackend;
  readonly etcd?: EtcdPlace;
}

type Clustering = Pick<
  Implementation,
  | "getCluster"
  | "examineGroup"
  | "compareReplicas"
  | "getSlots"
  | "sampleSlots"
  | "measureSlots"
  | "leaveCluster"
  | "failover"
  | "recoverLog"
  | "checkHome"
  | "removeGroup"
  | "assignSlots"
  | "replaceAuthority"
  | "syncUsers"
  | "moveSlots"
>;

export function clusterHandlers(
  { backend, etcd }: ClusterDeps,
  changes: Changes,
  groups: OtherGroups,
): Clustering {
  return {
    getCluster: answering(({ runningOnly }, context: HandlerContext | undefined) => {
      // A call from another group has no context.
      const byOperator = context !== undefined && isOperator(principalOf(context));
      return describeCluster(backend, { runningOnly, isOperator: byOperator }, etcd);
    }),
    examineGroup: answering(() => examineGroup(backend)),
    compareReplicas: answering(() => compareReplicas(backend)),
    getSlots: answering(async () => ({ groups: await slotGroups(backend) })),
    sampleSlots: answering(shared(() => sampleSlots(backend))),
    measureSlots: answering(({ cursor }) => measureSlots(backend, cursor)),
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
    replaceAuthority: async (request) => {
      const step = async () =>
        clusterOf(backend).machines?.replaceAuthority(request.serialMin) ?? { isDone: true };
      const { applied, value } = await changes.local(request, "free", step);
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
  };
}
