/**
 * A fake node in memory for tests of the admin service and the command line. It records the calls
 * and returns plausible results.
 * @module
 */

import { createHash } from "node:crypto";
import { StrongroomError } from "../../../base/errors.ts";
import type { VerifyProgress } from "../../../key-management/verify-node.ts";
import type { NodeStatus } from "../../../replica/api/api.ts";
import type { ErasureOperations } from "../../../replica/api/erasure-api.ts";
import type {
  Applied,
  Capability,
  KeyInfo,
  KeyOperations,
  KeyringInfo,
  Proof,
  RewriteChanged,
  RewriteInfo,
} from "../../../replica/api/key-api.ts";
import type { ClusterMembership } from "../../../replica/api/peer-api.ts";
import { noUserBarrier } from "../../../replica/api/user-barrier.ts";
import { Histogram } from "../../../replica/counters/histogram.ts";
import type { NodeMetrics } from "../../../replica/metrics.ts";
import type { SharedUsers } from "../../../stored-settings/rows.ts";
import { UserDirectory } from "../../../stored-settings/users.ts";
import type { AdminBackend } from "../backend.ts";

export const nodeStatus: NodeStatus = {
  nodeId: "n1",
  clusterId: "c0ffee",
  encryption: true,
  state: "serving",
  appliedIndex: 5,
  durableIndex: 4,
  log: { first: 1, last: 5, bytes: 4096 },
  store: { bytes: 1536, deadBytes: 0, segments: 2 },
  resident: { bytes: 1, limit: 2, dirtyBytes: 0 },
  active: { storage: 1, log: 2, index: 3, peer: 5001 },
  keys: [
    { id: 1, purpose: "storage", state: "active", bytes: 10, records: 1 },
    { id: 2, purpose: "log", state: "active", bytes: 20, records: 2 },
    { id: 3, purpose: "index", state: "active", bytes: 30, records: 3 },
  ],
  primitives: "node",
  featureLevel: 1,
  featureLevelMax: 1,
};

function keyInfo(id: number, purpose: KeyInfo["purpose"], state: KeyInfo["state"]): KeyInfo {
  return {
    id,
    purpose,
    state,
    bytes: id * 10,
    records: id,
    kekIds: ["file:00112233"],
    createdMs: 1_700_000_000_000,
    createdIndex: 1,
    activatedIndex: 1,
    writesLeft: 2 ** 32,
  };
}

export function usersInMemory(): UserDirectory {
  const all = new Map<string, string>();
  const shared: SharedUsers = {
    all,
    onChange: () => {},
    change: async (changes) => {
      for (const { name, to } of changes) {
        if (to === "") all.delete(name);
        else all.set(name, to);
        shared.onChange(name);
      }
      return true;
    },
  };
  return new UserDirectory(shared, {
    sha256: (data) => createHash("sha256").update(data).digest(),
  });
}

const unknown = () => Promise.reject(new StrongroomError("ERASE_UNKNOWN"));

export class NodeDouble implements AdminBackend, KeyOperations {
  /** Called methods with their arguments, in order. */
  readonly calls: unknown[][] = [];
  /** The next change throws this error. */
  failure: Error | null = null;
  /** Changes wait for this promise. */
  gate: Promise<void> = Promise.resolve();
  kekConfigured = true;
  bootstrapped = true;
  /** Tests of erasure use real nodes. */
  readonly erasure: ErasureOperations = { erase: unknown, status: unknown, statement: unknown };
  index = 5;
  active = { storage: 1, log: 2, index: 3, peer: 5001 };
  keyInfos: KeyInfo[] = [
    keyInfo(1, "storage", "active"),
    keyInfo(2, "log", "active"),
    keyInfo(3, "index", "active"),
  ];
  nodeState: NodeStatus = nodeStatus;
  cluster: ClusterMembership | null = null;
  readonly engine = {
    users: usersInMemory(),
    userBarrier: noUserBarrier,
    attach: () => () => {},
    read: () => "answered" as const,
    hasCaughtUp: true,
    known: null,
    shutdown: async () => {
      this.calls.push(["shutdown"]);
    },
  };
  rewriting: RewriteInfo | null = null;
  clean = true;
  progress: VerifyProgress[] = [];
  readonly failures = new Map<string, number>();
  readonly writes = new Histogram();

  get keys(): KeyOperations {
    return this;
  }

  status(): NodeStatus {
    return this.nodeState;
  }

  acknowledgeAlarm(event: string): void {
    this.calls.push(["acknowledgeAlarm", event]);
  }

  async checkpoint(): Promise<void> {
    await this.change("checkpoint");
  }

  async *verify(bytesPerSecond: number): AsyncGenerator<VerifyProgress> {
    this.calls.push(["verify", bytesPerSecond]);
    for (const one of this.progress) {
      await this.gate;
      yield one;
    }
  }

  reportBackupCorruption(): void {}

  openBackup(): never {
    throw new StrongroomError("BACKUP_NOT_CONFIGURED");
  }

  readPastKeys(): never {
    throw new StrongroomError("BACKUP_NOT_CONFIGURED");
  }

  metrics(): NodeMetrics {
    const { segments, bytes, deadBytes } = this.nodeState.store;
    const usage = { segments, bytes, deadBytes, records: 3 };
    return {
      status: this.nodeState,
      jobFailures: [],
      corruption: [],
      uptimeMs: 1000,
      queues: { queues: 1, visible: 2, inFlight: 1, delayed: 0, oldestAgeMs: 5000 },
      search: {
        ready: 1,
        building: 0,
        discarded: 0,
        suspended: 0,
        incomplete: 0,
        documents: 3,
        failures: 1,
        backlog: 0,
        cursors: 0,
        bytes: 70_000,
        bytesMax: 1 << 20,
      },
      store: {
        ...usage,
        keys: [],
        indexBytes: 64,
        flushes: 1,
        flushedBytes: 10,
        compactions: 0,
        compactedBytes: 0,
        damage: [],
      },
      index: { records: 3, recordsMax: 1000 },
      envelopes: { log: { seals: 3, opens: 1 }, store: { seals: 2, opens: 4 } },
      failures: this.failures,
      disk: { freeBytes: 2 ** 40, reserveBytes: 2 ** 27 },
      alarms: new Map(),
      alarmAgesMs: new Map(),
      stalledVolumes: [],
      unacknowledgedAlarms: new Map(),
      alarmCodes: new Map(),
      writes: this.writes,
      batches: 2,
      prepareCounts: async () => {},
      databases: [{ db: 0, keys: 3 }],
      hits: 1,
      misses: 1,
      evicted: 0,
      expired: 0,
      cluster: null,
    };
  }

  private async change(...call: unknown[]): Promise<Applied> {
    this.calls.push(call);
    await this.gate;
    if (this.failure !== null) throw this.failure;
    return { appliedIndex: ++this.index, changed: true };
  }

  capability(): Capability {
    return {
      encryptionCapable: true,
      encryption: this.bootstrapped ? "on" : "off",
      kekConfigured: this.kekConfigured,
      sidecarPresent: true,
      sidecarUsable: true,
      build: "node",
      nodeId: "n1",
      fullNodeId: "00000000000000aa",
      localEpochs: { "1": 3, "2": 3 },
    };
  }

  keyring(): KeyringInfo {
    return {
      clusterId: "c0ffee",
      nodeId: "n1",
      bootstrapped: this.bootstrapped,
      active: this.active,
      storageCutover: 1,
      logCutover: 1,
      appliedIndex: this.index,
      durableIndex: 4,
      keys: this.keyInfos,
      configuredKekIds: [],
      keks: [
        {
          id: "file:00112233",
          provider: "file",
          healthy: true,
          reason: "",
          checkedMs: 1_700_000_000_000,
          latencyMs: 0.25,
        },
      ],
      writers: [
        {
          keyId: 2,
          node16: 170,
          fullNodeId: "00000000000000aa",
          firstSeen: 1,
          lastSeen: 3,
          session: "0123456789abcdef",
          open: true,
        },
      ],
      rewrites: this.rewriting === null ? [] : [this.rewriting],
      state: this.nodeState.state === "waiting" ? "serving" : this.nodeState.state,
      haltReason: this.nodeState.haltReason ?? "",
    };
  }

  history() {
    return [
      {
        index: 1,
        timeMs: 1_700_000_000_000,
        proposer: "00000000000000aa",
        kind: "bootstrap",
        keyId: 1,
        purpose: "storage" as const,
        detail: "file:00112233",
      },
    ];
  }

  async probeKeyringFile() {}

  async probeKeks() {
    return this.keyring().keks;
  }

  async configureKeks(specs: readonly string[]): Promise<void> {
    this.calls.push(["configureKeks", ...specs]);
    if (this.failure !== null) throw this.failure;
  }

  bootstrap(request: string): Promise<Applied> {
    return this.change("bootstrap", request);
  }

  enableStorage(request: string): Promise<Applied> {
    return this.change("enableStorage", request);
  }

  enableLog(request: string): Promise<Applied> {
    return this.change("enableLog", request);
  }

  async rotate(
    request: string,
    purpose: "storage" | "log",
    ifActive: number,
    without: readonly string[] = [],
  ) {
    const applied = await this.change("rotate", request, purpose, ifActive, ...without);
    const keyId = Math.max(...this.keyInfos.map(({ id }) => id)) + 1;
    this.keyInfos = this.keyInfos.map((key) =>
      key.purpose === purpose && key.state === "active" ? { ...key, state: "decrypt-only" } : key,
    );
    this.keyInfos.push(keyInfo(keyId, purpose, "active"));
    this.active = { ...this.active, [purpose]: keyId };
    return { ...applied, keyId };
  }

  registerWriter(request: string): Promise<Applied> {
    return this.change("registerWriter", request);
  }

  async addKek(request: string, spec: string) {
    return { ...(await this.change("addKek", request, spec)), kekId: "file:44556677" };
  }

  removeKek(request: string, kekId: string): Promise<Applied> {
    return this.change("removeKek", request, kekId);
  }

  async replaceKek(request: string, kekId: string, spec: string) {
    return { ...(await this.change("replaceKek", request, kekId, spec)), kekId: "file:44556677" };
  }

  pruneBackup(): Promise<never> {
    return Promise.reject(new StrongroomError("BACKUP_NOT_CONFIGURED"));
  }

  raiseLevel(request: string, level: number): Promise<Applied> {
    return this.change("raiseLevel", request, level);
  }

  fence(request: string, keyId: number): Promise<Applied> {
    return this.change("fence", request, keyId);
  }

  retire(request: string, keyId: number): Promise<Applied> {
    return this.change("retire", request, keyId);
  }

  async proof(keyId: number): Promise<Proof> {
    const key = this.keyInfos.find(({ id }) => id === keyId);
    if (key === undefined) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", `key ${keyId}`);
    const count = this.clean ? 0 : 2;
    return {
      keyId,
      purpose: key.purpose,
      state: key.state,
      clean: this.clean,
      clusterId: "c0ffee",
      nodeId: "n1",
      appliedIndex: this.index,
      timeMs: 1_700_000_000_000,
      counted: [
        {
          surface: "store segment",
          count,
          bytes: count * 100,
          files: this.clean ? [] : ["7", "9"],
        },
      ],
      unchecked: [],
      filesExamined: 12,
      macKeyId: 2,
      mac: "ab".repeat(32),
    };
  }

  skip(request: string, index: number, reason: string): Promise<Applied> {
    return this.change("skip", request, index, reason);
  }

  private async rewriteAs(call: unknown[], state: RewriteInfo["state"]): Promise<RewriteChanged> {
    const applied = await this.change(...call);
    const [, , keyId, speed] = call as [string, string, number, number | undefined];
    this.rewriting = {
      keyId,
      state,
      bytesTotal: 1000,
      bytesDone: this.rewriting?.bytesDone ?? 0,
      recordsDone: 0,
      bytesPerSecond: speed ?? this.rewriting?.bytesPerSecond ?? 0,
      currentBytesPerSecond: 0,
      etaMs: -1,
    };
    return { ...this.rewriting, ...applied };
  }

  startRewrite(request: string, keyId: number, bytesPerSecond: number): Promise<RewriteChanged> {
    return this.rewriteAs(["startRewrite", request, keyId, bytesPerSecond], "running");
  }

  pauseRewrite(request: string, keyId: number): Promise<RewriteChanged> {
    return this.rewriteAs(["pauseRewrite", request, keyId], "paused");
  }

  resumeRewrite(request: string, keyId: number): Promise<RewriteChanged> {
    return this.rewriteAs(["resumeRewrite", request, keyId], "running");
  }

  throttleRewrite(request: string, keyId: number, bytesPerSecond: number): Promise<RewriteChanged> {
    return this.rewriteAs(["throttleRewrite", request, keyId, bytesPerSecond], "running");
  }

  cancelRewrite(request: string, keyId: number): Promise<RewriteChanged> {
    return this.rewriteAs(["cancelRewrite", request, keyId], "cancelled");
  }

  rewrite(keyId: number): RewriteInfo | null {
    return this.rewriting?.keyId === keyId ? this.rewriting : null;
  }

  async resync(request: string, apply: boolean) {
    const applied = await this.change("resync", request, apply);
    return { ...applied, steps: ["write the keyring file from the store"], done: apply };
  }
}
