/**
 * A cluster that runs its own etcd consists of machines, each with a node and an etcd member below
 * one supervisor. A machine is named by its node's peer address. See docs/operations/cluster.md.
 * @module
 */
import type { Kek } from "../../control/deks.ts";
import type { EtcdCleaner } from "../../storage/log/etcd/members/cleaner.ts";
import type { MemberList } from "../../storage/log/etcd/members/member-list.ts";
import { machinesMax, majorityOf, votersMin } from "../../storage/log/etcd/members/plan.ts";

/**
 * `init` and `join` are those commands in progress, and `salvage` and `renew` are the halves of
 * `cluster recover --lost`. A machine in one of the last three states never starts again.
 */
type MachineState =
  ("init" | "join" | "salvage" | "renew" | "member") | ("removed" | "superseded" | "outdated");

/** See docs/formats/member-file.md. */
export interface MemberFile {
  readonly state: MachineState;
  /** Identifies the etcd. A recovery replaces it. */
  readonly etcdId: string;
  /** The authority's secret in base64, by the id of the KEK that has wrapped it. */
  readonly wrapped: Readonly<Record<string, string>>;
  /** A digest of the wrapped data keys that `wrapped` was last aligned with. */
  readonly alignedWith: string;
  /** The database's id. Empty until `init` has created it. */
  readonly clusterId: string;
  readonly peerKeyMin: number;
  readonly address: string;
  /** The flags that determine `address`, which a later `serve` may omit. */
  readonly flags: Readonly<Record<string, string>>;
  /** The name of the folder with etcd's files. */
  readonly folder: string;
  /** Empty until the member has started. */
  readonly memberId: string;
  /** True once a join has added the member, so that it does not add it again after a removal. */
  readonly wasAdded?: boolean;
  /** The addresses in etcd's member list when it was last read. */
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  /** The id of the node that last ran on each machine, by address. */
  readonly nodes: Readonly<Record<string, string>>;
  /** The value of `--replace`, and the machine that it referred to. */
  readonly replaces?: { readonly name: string; readonly memberId: string; readonly nodeId: string };
  /** The value of `--lost`, if a recovery has created this file. */
  readonly lost?: string;
  /** In state `renew`, the addresses of the machines that the recovery leaves behind. */
  readonly abandoned?: readonly string[] | undefined;
  /** An encrypted key for each authority that has been replaced, newest first. */
  readonly predecessors?: readonly string[] | undefined;
  /** The number of times that a lockout has replaced this etcd's authority. */
  readonly serial?: number | undefined;
  /** Set while the authority is being replaced. */
  readonly rollover?: Rollover | undefined;
}

/** PEM certificates. */
interface Rollover {
  /** The former authority. Empty once no etcd that trusts it is running on this machine. */
  readonly trusted: string;
  /** Leads from the current authority to the former one. */
  readonly chain: string;
}

export interface NewAuthority extends Pick<MemberFile, "wrapped"> {
  readonly serial: number;
  readonly predecessors: readonly string[];
  readonly secret: Buffer;
}

export interface RolloverProgress {
  /** That of the newest authority on any machine, before the step. */
  readonly serial: number;
  readonly isDone: boolean;
  /** What the step has achieved, for the operator. It may be empty. */
  readonly progress: string;
}

/** True while `cluster recover --lost` is running on this machine, and after an interruption. */
export const isRecovering = (file: MemberFile | undefined): boolean =>
  file?.state === "salvage" || file?.state === "renew";

/** True while the node is expected to find no open log, and to start one with its own data. */
export const startsLog = (file: MemberFile | undefined): boolean =>
  file?.state === "init" || isRecovering(file);

/** True for the fourth machine of four, which has no vote. */
export const isReadReplica = (
  { voters, learners }: Pick<MemberFile, "voters" | "learners">,
  address: string,
): boolean => voters.length === votersMin && learners.length === 1 && learners[0] === address;

/** The lower limit of `copies`. Five voters may lose two machines, so a third needs the data. */
export const copiesMinOf = ({ voters }: Pick<MemberFile, "voters">): number =>
  voters.length >= machinesMax ? majorityOf(machinesMax) : 1;

/**
 * A file of a machine's etcd that still has old log entries or an old keyring.
 * - `database`: it needs a defragmentation.
 * - `open-wal`: the newest file of etcd's own log, which has to fill up.
 * - `closed-wal`: an older one, which etcd deletes some time after its next snapshot.
 * - `other`: a file that etcd does not clean up.
 */
export interface EtcdRemains {
  readonly kind: "database" | "open-wal" | "closed-wal" | "other";
  readonly path: string;
}

export interface EtcdSearch {
  /** Log entries and keyrings below this log index are old. */
  readonly index: number;
  readonly scope: "database" | "all";
}

/** What a node gets from its supervisor. */
export interface LocalMachine {
  readonly file: MemberFile;
  readonly members: Pick<
    MemberList,
    "examine" | "removeSpare" | "removeExtraUrls" | "moveLeader" | "walSyncs"
  >;
  readonly cleaner: Pick<EtcdCleaner, "compact" | "statusOf" | "defragment" | "fill">;
  /** @returns the first file with old data, or null. @throws DATA_DIR_UNUSABLE. */
  searchEtcd(search: EtcdSearch): Promise<EtcdRemains | null>;
  /** Resolves once the change is durable. */
  update(change: Partial<MemberFile>): Promise<void>;
  /** Wraps the authority's secret, and checks that the KEK can unwrap it. @throws KEK_*. */
  wrap(kek: Kek): Promise<string>;
  readonly secret: Buffer;
  /** Switches to another authority, and still trusts the former one. It copies the secret. */
  adopt(authority: NewAuthority): Promise<void>;
  /** Restarts etcd without the former authority, and closes the connections to all members. */
  distrustFormer(): Promise<void>;
}

export interface MachineStatus {
  readonly address: string;
  readonly memberId: string;
  /** Empty if no node is known to have run there. */
  readonly nodeId: string;
  readonly isVoter: boolean;
  readonly isMemberUp: boolean;
  readonly isNodeUp: boolean;
  /** True if the node responds, and has all data that is no longer in the log. */
  readonly hasStore: boolean;
  /** True if its node has `replica-priority 0`. */
  readonly neverLeads?: boolean;
}

/** docs/operations/cluster.md explains each one. */
export type MachineCondition =
  "up" | "read replica" | "joining" | "node not ready" | "node down" | "not voting" | "down";

export interface FaultTolerance {
  /** How many machines may fail now, whichever they are. */
  readonly toleratedFailures: number;
  /** Why that number is 0, and otherwise empty. */
  readonly failoverProblem: string;
}

/** The machines as one node sees them at present. */
export interface MachineReport extends FaultTolerance {
  readonly machines: readonly (Pick<MachineStatus, "address" | "nodeId" | "isVoter"> & {
    readonly condition: MachineCondition;
  })[];
  readonly hasMajority: boolean;
  /** True while a lockout is replacing etcd's authority, and after it was interrupted. */
  readonly isReplacingAuthority: boolean;
}

/** Mean times over a few seconds. */
export interface MachineDelays {
  /** How long a thread of the node that was ready to run had to wait. Null if it is unknown. */
  readonly wakeMs: number | null;
  /** A sync of the machine's etcd member. Null if it is unknown, as with an external etcd. */
  readonly syncMs: number | null;
}

export interface SpeedReport {
  /** The last few measurements. */
  readonly recent: readonly MachineDelays[];
  /** In what way the machine is much slower than another one, or null if it is not. */
  readonly slowness: string | null;
}

export interface Machines {
  /** The addresses of the machines without a vote. */
  readonly learners: readonly string[];
  /** Contacts every member and node. @throws LOG_UNREACHABLE without a quorum. */
  list(): Promise<MachineStatus[]>;
  /**
   * Makes the etcd member at address `to` the leader, if the one at `from` is. If `to` has no vote,
   * another machine is chosen.
   * @throws LOG_UNREACHABLE.
   */
  moveEtcdLeader(from: string, to: string): Promise<void>;
  /** The token for `cluster join`. It is as sensitive as a copy of a data directory. */
  token(): string;
  /**
   * Takes one step towards an authority with at least this serial number, beside which no machine
   * trusts another. @throws LOCKOUT_NEEDS_MACHINE, LOG_UNREACHABLE, PEER_UNREACHABLE, KEK_*.
   */
  replaceAuthority(serialMin: number): Promise<RolloverProgress>;
}

export const noTolerance = (failoverProblem: string): FaultTolerance => ({
  toleratedFailures: 0,
  failoverProblem,
});

/** The survivors need a majority of the votes, and a node with all data that may lead. */
export function faultToleranceOf(
  machines: readonly Omit<MachineStatus, "memberId" | "nodeId" | "isNodeUp">[],
): FaultTolerance {
  if (machines.length < votersMin)
    return noTolerance(`it has ${machines.length} of ${votersMin} machines`);
  const voters = machines.filter(({ isVoter }) => isVoter);
  const spareVotes = voters.filter((one) => one.isMemberUp).length - majorityOf(voters.length);
  if (spareVotes < 1) {
    const needed = voters.length < votersMin ? machines : voters;
    const down = needed.filter((one) => !one.isMemberUp).map(({ address }) => address);
    if (down.length === 0) return noTolerance(`fewer than ${votersMin} of its machines vote`);
    const subject = down.length === 1 ? `machine ${down[0]} is` : `machines ${down.join(", ")} are`;
    return noTolerance(`${subject} not responding`);
  }
  const stores = machines.filter(({ hasStore }) => hasStore);
  if (stores.length < 2) return noTolerance("fewer than two working nodes have all data");
  const candidates = stores.filter(({ neverLeads }) => !neverLeads).length;
  if (candidates < 2)
    return noTolerance("fewer than two working nodes have a replica-priority above 0");
  return { toleratedFailures: Math.min(spareVotes, candidates - 1), failoverProblem: "" };
}

/** Completes the sentence "the cluster can lose". */
export const describeTolerance = (failures: number): string =>
  failures > 1 ? "any two machines" : "any one machine";
