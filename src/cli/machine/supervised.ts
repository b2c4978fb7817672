/**
 * The node's side of a machine: it takes its settings from the supervisor, and starts the log
 * during `cluster init` and `cluster recover --lost`.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { valueBytesBesideEtcd } from "../../base/memory-budget.ts";
import type { BlockingFiles } from "../../base/ports.ts";
import { protocolVersion } from "../../base/protocol.ts";
import { endpointsOf } from "../../cluster/machines/addresses.ts";
import { tokenOf } from "../../cluster/machines/machines.ts";
import { wrapSecret } from "../../cluster/machines/member-file.ts";
import { systemDeps } from "../../crypto/kek/deps.ts";
import { openKek } from "../../crypto/kek/open.ts";
import { attachToNewLog } from "../../node/convert.ts";
import { type NodeDeps, type StrongroomNode, withStoppedNode } from "../../node/open.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import { memoryBytes } from "../../platform/process/memory.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import {
  copiesMinOf,
  type FaultTolerance,
  faultToleranceOf,
  type LocalMachine,
  type Machines,
  type MemberFile,
  startsLog,
} from "../../replica/api/machine-api.ts";
import { keyringGroup } from "../../replica/files/data-directory.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { ClusterRoot } from "../../storage/log/cluster-log.ts";
import { progressLines } from "../cluster/recover.ts";
import type { CliContext } from "../context.ts";
import type { StopRequest } from "../serve/stop.ts";
import { etcdDirOf } from "../settings/cluster.ts";
import { settingsOf } from "../settings/read.ts";
import { EtcdConnections } from "./etcd-connections.ts";
import { EtcdFiles } from "./etcd-files.ts";
import { Link, type NodeCalls, type NodeOrders, type SupervisorCalls, tlsPaths } from "./link.ts";

const pauseMs = 100;
const otherSupervisor =
  "the program was replaced by a version that cannot work with its running supervisor; no data " +
  "was lost; stop the service on all machines, and then start it with the new version";

function describe({ failoverProblem: problem, toleratedFailures }: FaultTolerance, token: string) {
  return { problem, toleratedFailures, token };
}

export class Supervised {
  orders!: NodeOrders;
  readonly connections = new EtcdConnections();
  private file!: MemberFile;
  /** Shared with every channel to etcd, and changed in place. */
  private readonly endpoints: string[] = [];
  private readonly context: CliContext;
  private readonly stop: StopRequest;
  /** Set before the supervisor is told that the node is ready. */
  private describe!: NodeCalls["describe"];
  private readonly link = new Link<SupervisorCalls>(process, {
    changed: (file) => this.use(file),
    describe: () => this.describe(null),
  });

  constructor(context: CliContext, stop: StopRequest) {
    this.context = context;
    this.stop = stop;
  }

  /** Runs the node, and tells the supervisor which error has stopped it. */
  async run(serve: () => Promise<number>): Promise<number> {
    const report = ({ code, detail, facts }: StrongroomError) =>
      this.link.call("failed", { code, detail, facts });
    this.orders = await this.link.call("orders", null);
    this.use(this.file ?? this.orders.file);
    try {
      // The supervisor logs this error, so it must be one that all versions know.
      if (this.orders.protocol !== protocolVersion)
        throw new StrongroomError("PEER_REFUSED", otherSupervisor);
      const status = await serve();
      if (this.stop.reason?.kind === "fatal") await report(this.stop.reason.error);
      return status;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      await report(error);
      return 1;
    } finally {
      this.orders.secret.fill(0);
    }
  }

  private use(file: MemberFile): void {
    if (this.file?.rollover?.trusted && !file.rollover?.trusted) this.connections.closeAll();
    this.file = file;
    this.endpoints.splice(0, Infinity, ...endpointsOf(file));
  }

  /** @throws CONFIG_*. */
  settings(files: BlockingFiles): Settings {
    const { options, redisFlags, defaults, file, hasWaited } = this.orders;
    const given = settingsOf({ ...this.context, files }, options, redisFlags, defaults);
    const isExplicit = given.file.explicit.has("value-bytes-max");
    const valueBytes = valueBytesBesideEtcd(memoryBytes(this.context.disk));
    return {
      ...given,
      "value-bytes-max": isExplicit ? given["value-bytes-max"] : valueBytes,
      etcd: this.endpoints,
      "etcd-ca": tlsPaths.ca,
      "etcd-cert": tlsPaths.own,
      "etcd-key": tlsPaths.own,
      "announce-peer": file.address,
      "cluster-id": file.clusterId || undefined,
      "peer-key-min": Math.max(given["peer-key-min"], file.peerKeyMin),
      founders: file.clusterId === "" ? 1 : undefined,
      ...(hasWaited && { "recovery-wait-ms": 0 }),
    };
  }

  /**
   * Converts the directory of a single node during `cluster init`.
   * @throws startup errors; NODE_STOPPING if nothing else is left to do.
   */
  async convert(options: NodeOptions, deps: NodeDeps, root: ClusterRoot): Promise<void> {
    const { disk, environment } = this.context;
    if (this.file.state !== "init" || disk.list(keyringGroup(options.dataDir).log).length === 0)
      return;
    // Opening a KEK removes its secrets from the environment, and the node needs them again.
    const kekDeps = { ...systemDeps(), environment: { ...environment } };
    const all: NodeDeps = { ...deps, openKek: (spec) => openKek(spec, kekDeps) };
    const keyring = await withStoppedNode(options, all, (stopped) => attachToNewLog(stopped, root));
    if (keyring === null || this.orders.options.setupOnly !== true) return;
    // Clients are waiting for the service, so the store is not opened only to be closed again.
    const { address } = this.file;
    await this.link.call("update", { state: "member", nodes: { [address]: keyring.nodeId } });
    const alone = faultToleranceOf([{ address, isVoter: true, isMemberUp: true, hasStore: true }]);
    this.describe = async () => describe(alone, tokenOf(keyring, this.file));
    await this.ready();
    await this.stop.requested;
    throw new StrongroomError("NODE_STOPPING");
  }

  /** The free space beside etcd's files, or undefined while their volume does not report it. */
  etcdFreeBytes(settings: Settings): number | undefined {
    try {
      return this.context.disk.freeBytes(etcdDirOf(settings));
    } catch (error) {
      // The supervisor reports a member that has lost its directory.
      if (!isSystemError(error)) throw error;
      return undefined;
    }
  }

  get copiesMin(): number {
    return copiesMinOf(this.file);
  }

  /** `ClusterParts.machine`. */
  local(settings: Settings, etcd: Pick<LocalMachine, "members" | "cleaner">): LocalMachine {
    const files = new EtcdFiles(etcdDirOf(settings));
    const current = (): MemberFile => this.file;
    return {
      ...etcd,
      searchEtcd: (search) => files.search(search),
      get file() {
        return current();
      },
      update: (change) => this.link.call("update", change),
      wrap: (kek) => wrapSecret(this.orders.secret, this.file.etcdId, kek),
      secret: this.orders.secret,
      adopt: async (authority) => {
        await this.link.call("adopt", authority);
        authority.secret.copy(this.orders.secret);
      },
      distrustFormer: () => this.link.call("distrustFormer", null),
    };
  }

  /**
   * Call before clients are admitted. If it throws, the node has been closed.
   * @throws RECOVERY_*; NODE_STOPPING, which is also how a step of a recovery ends.
   */
  async opened(node: StrongroomNode): Promise<void> {
    this.describe = async () => {
      const machines = node.cluster?.machines as Machines;
      return describe(faultToleranceOf(await machines.list()), machines.token());
    };
    if (!startsLog(this.file)) return;
    try {
      if (node.status().state === "waiting") await this.startLog(node);
      await node.joined;
      if (this.file.state === "init")
        return await this.link.call("update", {
          state: "member",
          clusterId: node.status().clusterId,
        });
      await node.checkpoint();
      await this.ready();
      this.stop.request({ kind: "shutdown" });
      throw new StrongroomError("NODE_STOPPING");
    } catch (error) {
      await node.close();
      throw error;
    }
  }

  ready(): Promise<void> {
    return this.link.call("ready", null);
  }

  private async startLog({ cluster }: StrongroomNode): Promise<void> {
    assert(cluster !== null);
    const { from = "", ignoreBackup } = this.orders.options;
    const isInit = this.file.state === "init";
    const request = {
      id: this.context.random.public(16).toString("hex"),
      nodes: 1,
      from: String(from),
      // The conversion has checked the backup by the rules for a single node.
      ignoresBackup: isInit || ignoreBackup === true,
      // The machine's etcd has been salvaged, and the others are lost, so nothing has more entries.
      acceptsOlder: true,
    };
    for (; this.stop.reason === null; await keepAliveScheduler.delay(pauseMs)) {
      const progress = await cluster.recover(request);
      const { phase, nodes, logLast } = progress;
      if (phase === "done" || phase === "intact") return;
      const detail = `${cluster.self.nodeId} has entry ${nodes[0]?.index} of ${logLast}`;
      if (phase === "fork") throw new StrongroomError("RECOVERY_FORK", detail);
      if (phase === "later-entries") throw new StrongroomError("RECOVERY_LATER_ENTRIES", detail);
      if (!isInit) this.link.tell("say", `  ${progressLines(progress, 1, request.from)[0]}`);
    }
    throw new StrongroomError("NODE_STOPPING");
  }
}
