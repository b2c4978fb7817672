/**
 * Error codes of the connections between the nodes of a cluster.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const peerErrors = {
  PEER_UNREACHABLE: {
    retryable: true,
    what: "another node of the cluster does not answer",
    kept: "acknowledged writes are in the log, but this request may have been executed or not",
    todo:
      "check that the node runs, that its --announce address is right, and that no firewall " +
      "blocks its peer port",
  },
  PEER_BEHIND: {
    retryable: true,
    what: "another node of the cluster has not applied all entries yet",
    kept: "nothing was changed",
    todo: "wait: the node tries another one, or the same one again",
  },
  PEER_REFUSED: {
    retryable: false,
    what: "another node of the cluster does not accept the connection",
    kept: "no data was sent",
    todo:
      "check that the address belongs to the right node, and that both nodes run versions that " +
      "can work together",
  },
  CLUSTER_NO_LEADER: {
    retryable: true,
    what: "no node leads the cluster at the moment",
    kept: "the request was not executed, and all acknowledged writes are in the log",
    todo:
      "try again, and if this lasts longer than a few seconds, check that most members of etcd " +
      "and at least one node of Strongroom run and reach each other",
  },
  CLUSTER_NODE_UNKNOWN: {
    retryable: false,
    what: "the cluster has no node with this id",
    kept: "nothing was changed",
    todo: "pass an id that `strongroom cluster status` shows",
  },
  CLUSTER_NONE: {
    retryable: false,
    what: "this node is not a member of a cluster",
    kept: "nothing was changed",
    todo: "connect to a node that was started with --etcd",
  },
  CLUSTER_OTHER: {
    retryable: false,
    what: "this is not the cluster that the join token or --cluster-id names",
    kept: "the node has not joined, and has created no keys",
    todo: "check the data directory, and get a new token with `strongroom cluster token`",
  },
  CLUSTER_DOCUMENT_REFUSED: {
    retryable: false,
    what: "the keyring document of a group in etcd is missing, not authentic or out of date",
    kept: "the node has taken no key from it, and no data was changed",
    todo:
      "check --etcd-root and --group, and find out who can write to etcd; the leader of that " +
      "group rewrites the document within seconds, so start a refused node again",
  },
  CLUSTER_LIFE_REFUSED: {
    retryable: false,
    what: "a process in etcd claims to be a node of the group, but has no current peer key",
    kept: "it gets no data, and no client is sent to it",
    todo: "if it is a node of yours, restart it; otherwise find out who can write to etcd",
  },
  CLUSTER_CLOCK_AHEAD: {
    retryable: false,
    what: "a process in etcd reports a clock that is more than five minutes ahead of this node's",
    kept: "this node follows it by at most five minutes, so keys can expire that much too early",
    todo: "check the clocks of all nodes; if they are right, find out who can write to etcd",
  },
  LOCKOUT_REFUSED: {
    retryable: false,
    what: "the leaked KEK could still open new keys, or a node could not be asked about it",
    kept: "nothing was changed",
    todo:
      "add another KEK and run `strongroom keys rewrap --remove ID --yes`; then take the leaked " +
      "KEK out of the configuration of every node, reload or restart them, and repeat the command",
  },
  LOCKOUT_INCOMPLETE: {
    retryable: true,
    what: "some nodes have not learned the new peer keys",
    kept: "all data is safe, but these nodes may still accept the old keys",
    todo: "resolve the problems that `strongroom cluster doctor` names, and repeat the command",
  },
  CLUSTER_GROUPS_FAILED: {
    retryable: false,
    what: "the command has failed in some groups of the cluster",
    kept: "it was completed in the other groups",
    todo: "resolve the errors above, then repeat the command with --group for each of these groups",
  },
  SLOTS_MOVE_RUNNING: {
    retryable: true,
    what: "this group is already moving slots",
    kept: "nothing was changed, and the other move continues",
    todo: "wait for its end, which `strongroom cluster slots` shows, then try again",
  },
  SLOTS_NOT_OWNED: {
    retryable: false,
    what: "the group does not own all of these slots",
    kept: "nothing was changed",
    todo: "see which group owns them with `strongroom cluster slots`",
  },
  SLOTS_GROUP_UNKNOWN: {
    retryable: false,
    what: "the cluster has no such group, or it is the source itself",
    kept: "nothing was changed",
    todo: "start the nodes of the group first; `strongroom cluster slots` lists all groups",
  },
  SLOTS_VALUE_TOO_LARGE: {
    retryable: false,
    what: "an element of a collection is too large to be moved: more than 63 MiB",
    kept: "the slots stay at their group, which has served them all the time",
    todo: "delete the element (`CLUSTER GETKEYSINSLOT` lists keys), or leave its slot out",
  },
  SLOTS_MOVE_FAILED: {
    retryable: true,
    what: "the slots could not be moved",
    kept: "they stay at their group with all data",
    todo: "try again, with fewer slots at once if keys change too fast",
  },
} as const satisfies Record<string, ErrorRow>;
