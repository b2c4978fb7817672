/**
 * The messages of a recovery: between nodes, and between a node and its operator. All of them are
 * JSON-serializable.
 * @module
 */
import type { Position } from "../../control/positions.ts";

/** A node's reply to a request for its position. */
export interface PositionReport {
  readonly position: Position;
  /** For each position in the request, true if the node has passed it. */
  readonly contains: readonly boolean[];
  /** The generation in the node's keyring file. */
  readonly generation: number;
  /** False for a node that began with an empty directory, and has not joined yet. */
  readonly hasData: boolean;
  /** True if the node is following the log or is the leader. Only such a node sends a snapshot. */
  readonly follows: boolean;
  /** Id of the log closure under which the node has applied everything it can; otherwise null. */
  readonly settledIn: string | null;
  /** The reason why the node has halted; empty if it has not. */
  readonly haltReason: string;
}

/** Tells the chosen node to continue the log. */
export interface AdoptionOrder {
  readonly closure: string;
  /** The position for which the node was chosen. */
  readonly position: Position;
  /** The highest generation of all nodes that have answered. */
  readonly generation: number;
  readonly ignoresBackup: boolean;
}

export interface RecoveryRequest {
  /** Identical in all steps of one recovery. */
  readonly id: string;
  /** Number of nodes with data that must report their positions. */
  readonly nodes: number;
  /**
   * Id of the node whose data continues the log. If empty, the node with the newest data is chosen.
   */
  readonly from: string;
  /** Continue even if the backup has newer writes, or cannot be read. */
  readonly ignoresBackup?: boolean;
}

export interface RecoveryNode extends Position {
  readonly nodeId: string;
  /**
   * `ready`: the position is final. `empty`: it is also final, but the node has no data and does
   * not count.
   */
  readonly state: "ready" | "empty" | "busy" | "halted" | "unreachable";
}

export interface RecoveryProgress {
  /**
   * In order: `closed` while read windows may be open, `positions` while nodes are missing,
   * `starting` until a node leads, `done`. `intact`: the log needs no recovery. `fork` and
   * `later-entries`: no node has all writes, and the log stays closed.
   */
  readonly phase:
    | "closed"
    | "positions"
    | "starting"
    | "done"
    | "intact"
    | "fork"
    | "later-entries";
  /** True for the first step, and for each step that enters a new phase. */
  readonly isNew: boolean;
  /** Milliseconds until the phase `closed` ends. */
  readonly leftMs: number;
  /** The running nodes. */
  readonly nodes: readonly RecoveryNode[];
  /** The last entry in the closed log. */
  readonly logLast: number;
  /** Id of the node that continues the log; empty before `starting`. */
  readonly chosen: string;
}
