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
  /** See `ProgressFile.formerIndex`. */
  readonly formerIndex: number;
  /** The generation in the node's keyring file. */
  readonly generation: number;
  /** True if the node's history has reached the encrypted log. */
  readonly isLogEncrypted: boolean;
  /** False for a node that started with an empty directory and has not joined yet. */
  readonly hasData: boolean;
  /** True if the node's data has been in use beside other groups, and is not freshly restored. */
  readonly hasNeighbours: boolean;
  /** True if the node is following the log or is the leader. Only such a node sends a snapshot. */
  readonly follows: boolean;
  /** Id of the log closure under which the node has applied everything it can; otherwise null. */
  readonly settledIn: string | null;
  /** The reason why the node has halted, or empty if it is not halted. */
  readonly haltReason: string;
}

/** Tells the chosen node to continue the log. */
export interface AdoptionOrder {
  readonly closure: string;
  /** The position for which the node was chosen. */
  readonly position: Position;
  /** The highest generation of all nodes that have answered, and of the directory. */
  readonly generation: number;
  /** What the next keyring document records about the data whose place the node takes. */
  readonly replaced?: { readonly replaces?: string; readonly replacedPeerKey?: number };
  readonly ignoresBackup: boolean;
  readonly givesUpSlots?: string | undefined;
}

export interface RecoveryRequest {
  /** The same in every step of a recovery. */
  readonly id: string;
  /** Number of nodes with data that must report their positions. */
  readonly nodes: number;
  /**
   * Id of the node whose data continues the log. If empty, the node with the newest data is chosen.
   */
  readonly from: string;
  /** Continue even if the backup has newer writes, or cannot be read. */
  readonly ignoresBackup?: boolean;
  /** Continue even if the nodes had applied entries that neither they nor etcd have any more. */
  readonly acceptsOlder?: boolean;
  /** Continue even if the directory has another copy of the group, or a later recovery of it. */
  readonly replacesGroup?: boolean;
  /** Continue even if the log was closed for a move to another etcd. */
  readonly cancelsMove?: boolean;
  /** Continue without these slots, if other groups own them by now or the data lacks them. */
  readonly givesUpSlots?: string | undefined;
  /**
   * If the group has moved: the last entry of the closed log in its former etcd. The index is 0 if
   * that etcd has been destroyed.
   */
  readonly oldHomeEnd?: Position | undefined;
}

export interface RecoveryNode extends Position {
  readonly nodeId: string;
  /**
   * `ready` means that the position is final. `empty` means that it is final, but the node has no
   * data and is not counted.
   */
  readonly state: "ready" | "empty" | "busy" | "halted" | "unreachable";
}

export interface RecoveryProgress {
  /**
   * The normal sequence is `closed` (read windows may still be open), `positions` (some nodes have
   * not reported), `starting` (no node is the leader yet) and `done`. `intact` means that the log
   * needs no recovery. `fork` and `later-entries` mean that no node has all writes, so the log
   * stays closed.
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
  /** Milliseconds until the `closed` phase ends. */
  readonly leftMs: number;
  /** The running nodes. */
  readonly nodes: readonly RecoveryNode[];
  /** The last entry in the closed log. */
  readonly logLast: number;
  /** Id of the node that continues the log. Empty before the `starting` phase. */
  readonly chosen: string;
}
