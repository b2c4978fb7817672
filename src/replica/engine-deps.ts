/**
 * The parts of a group that its engine needs.
 * @module
 */
import type { Clock } from "../base/ports.ts";
import type { ScriptRuntime } from "../state/lua/runtime.ts";
import type { StateMachine } from "../state/machine/machine.ts";
import type { ReplicatedLog } from "../storage/log/log.ts";
import type { NodeStatus } from "./api/api.ts";
import type { EngineSettings } from "./api/engine-api.ts";
import type { ApplyLoop } from "./apply/apply-loop.ts";
import type { CommandProbe } from "./counters/latency-probe.ts";
import type { Flusher } from "./flush/flusher.ts";
import type { AdmissionDeps } from "./prepare/admission.ts";
import type { Proposer } from "./propose/proposer.ts";
import type { ExpiryCycle } from "./read/active-expiry.ts";
import type { NodeKeyCatalog } from "./read/key-catalog.ts";
import type { MemoryLoader } from "./read/memory-loader.ts";

export interface EngineDeps extends AdmissionDeps {
  readonly machine: StateMachine;
  readonly proposer: Proposer;
  readonly applier: ApplyLoop;
  readonly flusher: Flusher;
  readonly log: ReplicatedLog;
  readonly catalog: NodeKeyCatalog;
  readonly memoryLoader: MemoryLoader;
  readonly expiry: ExpiryCycle;
  readonly clock: Clock;
  /** Runs a function at the end of this tick of the event loop. */
  readonly defer: (run: () => void) => void;
  readonly settings: EngineSettings;
  /** See `ClusterGroups.firstSlots`. */
  readonly firstSlots: string | null;
  readonly valueBytesMax: number;
  readonly scripts: ScriptRuntime;
  readonly probe: CommandProbe;
  readonly status: () => NodeStatus;
  readonly shutdown: () => Promise<void>;
}
