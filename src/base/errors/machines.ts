/**
 * Error codes for a cluster that runs its own etcd.
 * @module
 */
import type { ErrorRow } from "./row.ts";

const unchanged = "nothing was changed";
const rejoin =
  "run `strongroom cluster join TOKEN --announce HOST --replace ADDRESS` with this machine's " +
  "old address";

export const machineErrors = {
  ETCD_PROGRAM_MISSING: {
    retryable: false,
    what: "no suitable etcd program was found",
    kept: unchanged,
    todo:
      "in a clone, install Go 1.27 or later from https://go.dev/dl and run `sh scripts/etcd.sh`; " +
      "otherwise, use the tarball, the Debian package or the image, which contain etcd, or pass " +
      "the tarball's lib/etcd with --etcd-program",
  },
  INIT_REFUSED: {
    retryable: false,
    what: "this data directory cannot start a new cluster",
    kept: unchanged,
    todo: "use an empty directory, or that of a stopped, encrypted single node",
  },
  JOIN_NO_CONTACT: {
    retryable: true,
    what: "none of the nodes in the token has admitted this machine",
    kept: unchanged,
    todo:
      "check that they are running and that their peer ports are open, and get a current token " +
      "with `strongroom cluster token`, because `keys rotate peer` revokes the earlier ones",
  },
  JOIN_MISMATCH: {
    retryable: false,
    what: "this machine's settings or files do not match the cluster",
    kept: unchanged,
    todo: "correct the difference, and repeat the command",
  },
  JOIN_CLUSTER_FULL: {
    retryable: false,
    what: "the cluster has no room for another machine",
    kept: "this machine was not added",
    todo:
      "name the machine whose place this one takes with --replace; to grow beyond five machines, " +
      "divide the data among shard groups (docs/operations/groups.md)",
  },
  LOCKOUT_NEEDS_MACHINE: {
    retryable: true,
    what: "etcd's certificate authority can be replaced only while all machines are working",
    kept: "the data keys have been replaced, but etcd may still accept the old certificates",
    todo:
      "start or upgrade that machine, or switch it off and run `strongroom cluster remove NODE`; " +
      "then repeat the command",
  },
  MACHINE_UNSUPPORTED: {
    retryable: false,
    what: "this machine cannot pass private keys to etcd without writing them to a disk",
    kept: "no key was written",
    todo: "use Linux with a writable tmpfs at /dev/shm, or an external etcd with --etcd",
  },
  MACHINE_PORT_BLOCKED: {
    retryable: true,
    what: "a port between two machines cannot be reached",
    kept: unchanged,
    todo: "check --announce, and open the port in both directions between all machines",
  },
  MACHINE_ADDRESS_FOREIGN: {
    retryable: true,
    what: "the announced address does not lead to this machine",
    kept: "neither etcd nor the node was started",
    todo:
      "check --announce and the network; a machine that was cloned or has a new address must " +
      "join again with `strongroom cluster join TOKEN --announce HOST --replace NODE`",
  },
  MACHINE_SETUP_STOPPED: {
    retryable: false,
    what: "the command was stopped before it had finished",
    kept: "all data and the completed steps are kept",
    todo: "repeat the command",
  },
  MACHINE_UNKNOWN: {
    retryable: false,
    what: "the cluster has no machine with this name",
    kept: unchanged,
    todo:
      "give the id of its node, or its address with the peer port; if it has been removed " +
      "already, leave it out",
  },
  MACHINE_IS_VOTER: {
    retryable: false,
    what: "the cluster still needs this machine's vote or its node",
    kept: unchanged,
    todo:
      "run `strongroom cluster join TOKEN --announce HOST --replace NODE` on a new machine; or, " +
      "while the others have a majority, switch it off or block its ports, and run `strongroom " +
      "cluster remove NODE` on one of them; if another machine is down, start or remove that first",
  },
  MACHINE_REMOVED: {
    retryable: false,
    what: "this machine has been removed from its cluster",
    kept: "the other machines have the data",
    todo:
      "delete its data and etcd directories; to add it again, then run `strongroom cluster join " +
      "TOKEN --announce HOST`, with --replace if the cluster has five machines",
  },
  MACHINE_SUPERSEDED: {
    retryable: false,
    what: "the cluster has been recovered, or has completed a lockout, without this machine",
    kept: "its files are kept, but the cluster lacks any writes that it has accepted since",
    todo:
      "move its data directory aside, and run `strongroom cluster join TOKEN --announce HOST` " +
      "with a current token and KEKs; if that cluster was only a copy or a stolen machine, " +
      "stop or block it, stop all machines, and run `strongroom cluster recover --lost OTHERS " +
      "--yes --ignore-backup` here",
  },
  MACHINE_MEMBER_LOST: {
    retryable: false,
    what: "this machine can no longer act as the etcd member that the others know",
    kept: "its data directory is unchanged",
    todo:
      `${rejoin}; if no majority is left, run ` +
      "`strongroom cluster recover --lost OTHERS --yes`",
  },
  MEMBER_FILE_INVALID: {
    retryable: false,
    what: "the member file is corrupted, or has been edited",
    kept: "neither etcd nor the node was started",
    todo: `move the etcd directory aside, and ${rejoin}`,
  },
  RECOVERY_NOT_LOST: {
    retryable: false,
    what: "another machine of the cluster may still be running",
    kept: "no data was changed",
    todo:
      "if a majority works, use `cluster join --replace` instead; otherwise, stop all other " +
      "machines, and name each of them in --lost",
  },
  RECOVERY_OTHER_SURVIVOR: {
    retryable: false,
    what: "the recovery continues on another survivor, whose data is at least as new",
    kept: "this machine has stopped, and its data is unchanged",
    todo:
      "once that machine prints a token, move this one's data directory aside, and run " +
      "`strongroom cluster join TOKEN --announce HOST`; if it still waits for this one, repeat " +
      "the command here; if the recovery fails there, keep this data, and follow that error",
  },
  RECOVERY_STILL_WRITING: {
    retryable: false,
    what: "another node is still writing the backup, so the cluster is running without this one",
    kept: "the running cluster keeps its data, and the recovered one has not admitted clients",
    todo:
      "stop the other nodes, wait 15 seconds and repeat the command, or let this node rejoin " +
      "them, on a machine with `cluster join --replace` if `serve` refuses; if this node is a " +
      "copy, or they cannot be stopped, give it another --backup and add --ignore-backup",
  },
  RECOVERY_UNFINISHED: {
    retryable: false,
    what: "`cluster recover --lost` has not finished on this machine",
    kept: "the node's data and etcd's original files are kept",
    todo:
      "repeat that command, which takes the same settings as `serve`; if the other machines " +
      `have returned instead, move the data directory aside, and ${rejoin}`,
  },
  RECOVERY_SALVAGE_FAILED: {
    retryable: false,
    what: "the files of this machine's etcd member could not be salvaged",
    kept: "the original files are unchanged",
    todo:
      "correct the logged cause, and repeat the command; to continue without the writes " +
      "that only etcd has, first move the folders named member-* out of the etcd directory",
  },
} as const satisfies Record<string, ErrorRow>;
