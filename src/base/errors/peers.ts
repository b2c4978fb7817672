/**
 * Error codes for a cluster: its connections, its recovery and its groups.
 * @module
 */
import type { ErrorRow } from "./row.ts";

const continueAlone =
  "to make this node's data a cluster of its own, run `strongroom cluster detach` and " +
  "`strongroom cluster init` on a copy, or with an external etcd, give the nodes a root that is " +
  "not in use and run `strongroom cluster recover --nodes N`";

export const peerErrors = {
  PEER_UNREACHABLE: {
    retryable: true,
    what: "another node in the cluster is not responding",
    kept: "acknowledged writes are in the log, but this request may or may not have been executed",
    todo:
      "check that the node is running, that its --announce address is correct, and that no " +
      "firewall blocks its peer port",
  },
  PEER_BEHIND: {
    retryable: true,
    what: "another node in the cluster has not applied all entries yet",
    kept: "nothing was changed",
    todo: "wait; the node will retry with the same peer or a different one",
  },
  PEER_REFUSED: {
    retryable: false,
    what: "another node in the cluster rejected the connection",
    kept: "no data was sent",
    todo:
      "check that the address belongs to the right node, and that both nodes run compatible " +
      "versions (see docs/operations/upgrade.md)",
  },
  CLUSTER_VERSIONS_MIXED: {
    retryable: false,
    what: "nodes of this cluster run versions that cannot work together",
    kept: "no data was lost, and the version that leads each group keeps serving it",
    todo:
      "stop all nodes that run the old version, in every group, and only then start them with " +
      "the new one (see docs/operations/upgrade.md)",
  },
  CLUSTER_CUT_OFF: {
    retryable: true,
    what: "this node is not the leader and has not reached it for 5 seconds",
    kept: "all acknowledged writes are durable",
    todo: "send clients to another node, and run `strongroom cluster doctor`",
  },
  CLUSTER_LEADER_UNREACHABLE: {
    retryable: true,
    what: "the leader's followers are running, but none of them can reach it",
    kept: "all acknowledged writes are durable, and the leader is handing over",
    todo: "check this node's --announce and --peer-port, and the firewalls in front of that port",
  },
  CLUSTER_NOT_JOINED: {
    retryable: true,
    what: "the node has not caught up with its group yet",
    kept: "all acknowledged writes are durable",
    todo: "wait; if this persists, check the node's log and its connection to etcd",
  },
  CLUSTER_NOT_COMPARED: {
    retryable: true,
    what: "the node cannot compute the digest of its data",
    kept: "the node continues to serve normally",
    todo: "run `strongroom cluster doctor --deep` again when there are fewer writes",
  },
  CLUSTER_NO_SUCCESSOR: {
    retryable: false,
    what: "the group has no matching follower that is running and able to lead",
    kept: "no write was lost",
    todo: "start another node of the group, or choose a follower from `strongroom cluster status`",
  },
  CLUSTER_HANDOVER_FAILED: {
    retryable: false,
    what: "the chosen node has not become the leader",
    kept: "no write was lost, but the leader may have changed or may still change",
    todo:
      "check `strongroom cluster status`, and try again once etcd responds, the node has caught " +
      "up, and no other failover is in progress",
  },
  CLUSTER_NO_LEADER: {
    retryable: true,
    what: "the cluster currently has no leader",
    kept: "the request was not executed, and all acknowledged writes are in the log",
    todo:
      "try again; if this persists for more than a few seconds, check that a majority of etcd " +
      "members and at least one Strongroom node are running and can reach each other; " +
      "`strongroom health` says what to do if they are permanently gone",
  },
  CLUSTER_NODE_UNKNOWN: {
    retryable: false,
    what: "the cluster has no node with this id",
    kept: "nothing was changed",
    todo: "pass an id listed by `strongroom cluster status`",
  },
  CLUSTER_NONE: {
    retryable: false,
    what: "this node is not a member of a cluster",
    kept: "nothing was changed",
    todo: "connect to a node of a cluster, or create one with `strongroom cluster init`",
  },
  CLUSTER_OTHER: {
    retryable: false,
    what: "the cluster does not match the join token or --cluster-id",
    kept: "the node has not joined and has not created any keys",
    todo: "check the data directory, and get a new token with `strongroom cluster token`",
  },
  CLUSTER_DOCUMENT_REFUSED: {
    retryable: false,
    what: "a group's keyring document in etcd is missing, not authentic or out of date",
    kept: "the node has not accepted any key from it, and no data was changed",
    todo:
      "find out who can write to etcd, and for an external etcd, check the configured root and " +
      "group; the leader of that group rewrites the document within seconds, so restart any node " +
      "that failed to start; if that group was recovered from older data, run `keys rotate peer` " +
      "there until its peer key has a higher id than both ids named here",
  },
  CLUSTER_LIFE_REFUSED: {
    retryable: false,
    what: "a process in etcd claims to be a node of the group, but has no current peer key",
    kept: "it receives no data, and no clients are redirected to it",
    todo: "if it is one of your nodes, restart it; otherwise find out who can write to etcd",
  },
  CLUSTER_CLOCK_AHEAD: {
    retryable: false,
    what: "a process in etcd reports a clock that is more than five minutes ahead of this node's",
    kept: "this node ignores that clock",
    todo: "check the clocks of all nodes; if they are right, find out who can write to etcd",
  },
  CLUSTER_CLOCK_OUTVOTED: {
    retryable: false,
    what: "this node's clock is more than five seconds away from the time of its group",
    kept: "the node uses the group's time, so keys expire on time and writes continue",
    todo: "compare the clocks of all nodes and correct the wrong one, before a second one fails",
  },
  LOCKOUT_REFUSED: {
    retryable: false,
    what: "the leaked KEK could still open new keys, or a node could not be reached to check",
    kept: "all data is safe, but the attacker is not locked out yet",
    todo:
      "add another KEK and run `strongroom keys rewrap --remove ID --yes`; then take the leaked " +
      "KEK out of the configuration of every node, reload or restart them, and repeat the " +
      "command; if a node is not responding, check its peer port or stop it",
  },
  LOCKOUT_INCOMPLETE: {
    retryable: true,
    what: "some nodes have not received the new keys",
    kept: "all data is safe, but these nodes may still accept the old keys",
    todo: "resolve the problems reported by `strongroom cluster doctor`, then repeat the command",
  },
  CLUSTER_GROUPS_FAILED: {
    retryable: false,
    what: "the command failed in some of the cluster's groups",
    kept: "it was completed in the other groups",
    todo: "resolve the errors above, then repeat the command with --group for each of these groups",
  },
  CLUSTER_NOT_FOUNDED: {
    retryable: true,
    what: "etcd has no database for this node's group, and this empty node cannot create one yet",
    kept: "the node has created nothing and is waiting",
    todo:
      "if etcd has lost its data, start the nodes that have data and run `strongroom cluster " +
      "recover --nodes N`; with an external etcd, start all N nodes of a new group with " +
      "--founders N, or check the configured root and group",
  },
  NODE_NO_SENDER: {
    retryable: true,
    what: "the log no longer has this node's next entry, and no running node can send newer data",
    kept: "this node keeps its data and is waiting",
    todo:
      "start a node with newer data, and check that the peer ports can be reached; if that data " +
      "is permanently lost, `strongroom cluster recover --from NODE` continues without it",
  },
  RECOVERY_FORK: {
    retryable: false,
    what: "the nodes' histories have diverged, and no single node has all the writes",
    kept: "every node keeps its data, and the log stays closed",
    todo:
      "choose the history to keep with `strongroom cluster recover --from NODE`, which after a " +
      "restore of etcd is usually the one with the highest entry; `strongroom cluster detach` " +
      "makes a copy of any other node readable",
  },
  RECOVERY_MOVE_INCOMPLETE: {
    retryable: false,
    what: "the nodes stopped before they had stored the last entries of the log in the old etcd",
    kept: "the old etcd still has those entries, and every node keeps its data",
    todo:
      "start the nodes with the old `--etcd`, run `strongroom cluster recover --nodes N " +
      "--cancel-move`, stop them with SIGTERM, and repeat the move",
  },
  RECOVERY_LATER_ENTRIES: {
    retryable: false,
    what: "the log in etcd has entries that none of the running nodes has applied",
    kept: "every node keeps its data, and the log stays closed",
    todo:
      "start the node that has them and repeat the command, or discard them with `strongroom " +
      "cluster recover --from NODE`",
  },
  RECOVERY_STORES_BEHIND: {
    retryable: false,
    what:
      "the nodes stopped before they had stored their last writes, which may have been " +
      "acknowledged, and this etcd does not have them",
    kept: "the log stays closed, and the previous etcd still has those writes unless it is lost",
    todo:
      "start the nodes with their previous etcd and settings, stop them with SIGTERM once they " +
      "are ready, and begin again; if that etcd is lost, discard the writes, including any " +
      "changes of passwords and users, by adding --accept older-state",
  },
  RECOVERY_NO_DATA: {
    retryable: false,
    what: "the node that would continue the log has no data",
    kept: "every node keeps its data, and the log stays closed",
    todo: "start a node that has data, and repeat the command",
  },
  RECOVERY_OTHER_DATABASE: {
    retryable: false,
    what: "etcd holds a different database under this node's root and group",
    kept: "nothing was changed, and this node keeps its data",
    todo: `check that this is the right data directory for this cluster; ${continueAlone}`,
  },
  RECOVERY_OTHER_COPY: {
    retryable: false,
    what: "this node's data and the group in etcd are different copies of the same database",
    kept: "the group in etcd was not disturbed, and this node keeps its data",
    todo:
      "to replace the group with this data, stop its other nodes, run `strongroom cluster close " +
      "--group N`, start this node, and run `strongroom cluster recover --from NODE` with its " +
      `id; ${continueAlone}; empty its directory only if you have replaced its group by a ` +
      "restore on purpose",
  },
  RECOVERY_NOT_IN_ETCD: {
    retryable: false,
    what: "this node's data has been through a recovery that the group in etcd does not know",
    kept: "the group in etcd was not disturbed, and this node keeps its data",
    todo:
      "if the external etcd was restored from a backup, run `strongroom cluster close` at once, " +
      "start the nodes, and run `strongroom cluster recover --nodes N`; if the data is a clone, " +
      "or the group has moved, correct --etcd and --etcd-root instead",
  },
  RECOVERY_GROUP_RUNNING: {
    retryable: false,
    what: "the directory etcd shows nodes of this group that are running in another etcd",
    kept: "those nodes were not disturbed, and the log in this node's etcd stays closed",
    todo:
      "to move the group, stop all of its nodes and start them with the same --etcd; for a " +
      "restore drill, use an --etcd-root that is not in use",
  },
  RECOVERY_GROUP_EXISTS: {
    retryable: false,
    what: "the directory etcd knows other or newer data of this group than these nodes have",
    kept: "that group was not disturbed, and these nodes keep their data",
    todo:
      "start the nodes that have the group's latest data; for a restore drill, use an " +
      "--etcd-root that is not in use; to give up that data, add --replace-group",
  },
  RECOVERY_WRONG_GROUP: {
    retryable: false,
    what: "the directory etcd shows that this node's data belongs to a group with another number",
    kept: "that group was not disturbed, and this node keeps its data",
    todo: "restart the node with the --group of its data; it probably needs no recovery",
  },
  RECOVERY_GROUP_REMOVED: {
    retryable: false,
    what: "this group was removed from the cluster, and its slots belong to another group",
    kept: "nothing was changed, and this node keeps its data",
    todo: "to read the data, start the nodes with an --etcd-root that is not in use, and recover",
  },
  RECOVERY_HOME_CHANGED: {
    retryable: false,
    what: "the group's last leader used another etcd, whose log may have newer writes",
    kept: "nothing was changed, and this node keeps its data",
    todo:
      "check --etcd; to move the group, add --old-home URL, or --home-destroyed if that etcd is " +
      "permanently gone (see docs/operations/groups.md)",
  },
  RECOVERY_GROUP_MOVED: {
    retryable: false,
    what: "the log in this etcd was closed when the group was moved to another etcd",
    kept: "nothing was changed, and this node keeps its data",
    todo:
      "start the node with the group's current --etcd; if the move failed and the group has not " +
      "run in the other etcd, add --cancel-move",
  },
  RECOVERY_DIRECTORY_EMPTY: {
    retryable: false,
    what: "no other group has contacted this node's directory etcd, so it may be the wrong etcd",
    kept: "the nodes keep their data",
    todo:
      "to move the group, restart its nodes with --directory-etcd and add --old-home URL; if " +
      "etcd has been lost, start the nodes of the other groups first, or add --home-destroyed",
  },
  DIRECTORY_UNREACHABLE: {
    retryable: true,
    what: "the directory etcd is not responding, or refuses this node",
    kept: "each group keeps serving its own slots, and all acknowledged writes are durable",
    todo:
      "check --directory-etcd and its certificates and login; if it has lost its data, start an " +
      "empty etcd at the same addresses, which the nodes fill again",
  },
  DIRECTORY_CONFLICT: {
    retryable: false,
    what: "the directory etcd shows that this group also exists in another etcd, or shares slots",
    kept: "both sides keep their data, but clients may be sent to either of them",
    todo:
      "stop the nodes that have the wrong --etcd, --group or --etcd-root; if the named key " +
      "belongs to them, delete it in the directory etcd (see docs/operations/groups.md)",
  },
  DIRECTORY_INCOMPLETE: {
    retryable: true,
    what: "this node's directory etcd lacks groups that belong to the cluster",
    kept: "this group keeps serving its own slots, but cannot redirect clients to those groups",
    todo: "give all nodes the same --directory-etcd, and check that those groups have a leader",
  },
  HOME_MISMATCH: {
    retryable: false,
    what: "the named etcd does not hold the group's latest log",
    kept: "no slot has changed its owner, and no log has been continued",
    todo:
      "pass the --etcd that the group's nodes used last; if that etcd has permanently lost its " +
      "data, pass --home-destroyed instead",
  },
  HOME_IN_USE: {
    retryable: false,
    what: "a node of the group is still running in that etcd",
    kept: "its log was not closed, and nothing was changed",
    todo: "stop all nodes of the group that use that etcd, and repeat the command",
  },
  GROUP_HOME_UNKNOWN: {
    retryable: false,
    what: "the group's log is in another etcd, where its nodes could still accept writes",
    kept: "the group and its slots stay in the cluster",
    todo: "add --home URL with that etcd, or --home-destroyed if it is permanently gone",
  },
  RECOVERY_BACKUP_AHEAD: {
    retryable: false,
    what: "the backup contains writes that are missing from the node that would continue the log",
    kept: "every node keeps its data, the backup is unchanged, and writes are still refused",
    todo:
      "start a node that has them and repeat the command, discard them and any changes of " +
      "passwords and users by adding --ignore-backup, or run `strongroom backup restore` into a " +
      "new directory and then `strongroom cluster init` there (with an external etcd, use " +
      "`backup restore --cluster`)",
  },
  RECOVERY_BACKUP_UNCHECKED: {
    retryable: false,
    what: "the backup cannot be read, and may have newer writes than the nodes",
    kept: "every node keeps its data, and writes are still refused",
    todo:
      "repair the destination and repeat the command, or skip the comparison by adding " +
      "--ignore-backup",
  },
  RECOVERY_INTERRUPTED: {
    retryable: true,
    what: "the recovery was interrupted",
    kept: "every node keeps its data, and the log may still be closed",
    todo: "repeat the command",
  },
  DATA_DIR_OF_SINGLE_NODE: {
    retryable: false,
    what: "the data directory belongs to a single node, and its newest writes are in its own log",
    kept: "nothing was changed",
    todo:
      "start it as a single node, or convert it with `strongroom cluster init` (for an external " +
      "etcd, with `strongroom cluster attach`)",
  },
  DATA_DIR_STORE_ONLY: {
    retryable: false,
    what: "the data directory has a store, but neither a log nor a valid encryption/keys.json",
    kept: "nothing was changed, and a cluster member can rebuild the file without a log",
    todo:
      "start a member with its usual settings, or run `strongroom cluster detach " +
      "--rebuild-sidecar` if its cluster is gone; to join as a new machine, move the directory " +
      "aside; restore a single node from a backup, because its last writes were in its log",
  },
  DATA_DIR_OF_OTHER_GROUP: {
    retryable: false,
    what: "the data directory belongs to a group with another number",
    kept: "neither the data nor any group was changed",
    todo:
      "start the node with the --group of its data; to add this machine to another group, move " +
      "the directory aside, run `strongroom forget`, and start the node again",
  },
  DATA_DIR_NESTED: {
    retryable: false,
    what: "a database cannot be created inside the data directory of another one",
    kept: "nothing was changed",
    todo: "choose a directory outside it",
  },
  DATA_DIR_OF_MEMBER: {
    retryable: false,
    what: "the data directory belongs to a cluster member, whose log is in etcd",
    kept: "nothing was changed",
    todo:
      "start it with its usual settings (for an external etcd, with --etcd); if the machine has " +
      "lost its etcd directory, run `strongroom cluster join TOKEN --announce HOST --replace " +
      "NODE`; or convert a copy of the data with `strongroom cluster detach`",
  },
  DATA_DIR_INCOMPLETE: {
    retryable: false,
    what:
      "this cluster member stopped while it was replacing its data with a copy " +
      "from another node",
    kept: "nothing was changed, and the data is on the other nodes",
    todo: "use another node's directory, or start this node and let it finish joining",
  },
  DETACH_NOT_MEMBER: {
    retryable: false,
    what: "the data directory does not belong to a cluster member",
    kept: "nothing was changed",
    todo: "start it as a single node with `strongroom serve`",
  },
  DETACH_SEVERAL_GROUPS: {
    retryable: false,
    what: "the node's group owns only some of the hash slots, so it holds only part of the data",
    kept: "nothing was changed",
    todo:
      "move all slots to one group with `strongroom cluster move`, and detach one of its nodes; " +
      "only group 0 has the queues",
  },
  DETACH_STORE_BEHIND: {
    retryable: false,
    what:
      "the node did not stop cleanly, so its store may lack acknowledged writes, which a single " +
      "node would then lack too",
    kept: "nothing was changed, and the cluster's etcd still has those writes unless it is lost",
    todo:
      "start the node in its cluster, stop it with SIGTERM once it is ready, and repeat the " +
      "command; if the other machines are lost but this one has its etcd directory, run " +
      "`strongroom cluster recover --lost NODES --yes` instead; to discard the writes, add " +
      "--accept older-state",
  },
  CLUSTER_LAST_NODE: {
    retryable: false,
    what: "no other node of the group is serving, so this one may have the only copy of the data",
    kept: "the node keeps running, and remains a member",
    todo:
      "start another node or finish the recovery first; to shut the group down for good, stop " +
      "the node with SIGTERM",
  },
  SLOTS_MOVE_RUNNING: {
    retryable: true,
    what: "a slot migration is already in progress in this group",
    kept: "nothing was changed, and the other migration continues",
    todo:
      "wait for it to finish (see `strongroom cluster slots`), then try again; " +
      "if the other group is permanently gone, run `strongroom cluster remove-group N --force`",
  },
  SLOTS_NOT_OWNED: {
    retryable: false,
    what: "the group does not own all of these slots",
    kept: "nothing was changed",
    todo: "see which group owns them with `strongroom cluster slots`",
  },
  SLOTS_STANDALONE: {
    retryable: false,
    what: "the cluster is in standalone mode, and its clients could not use a second group",
    kept: "nothing was changed",
    todo:
      "send `CONFIG SET cluster-enabled yes` to a node of group 0, and switch all applications " +
      "to cluster clients",
  },
  SLOTS_GROUP_UNKNOWN: {
    retryable: false,
    what: "the target group does not exist or is the same as the source",
    kept: "nothing was changed",
    todo: "start the nodes of the group first; `strongroom cluster slots` lists all groups",
  },
  SLOTS_GROUP_UNSEEN: {
    retryable: true,
    what: "none of the other groups has found the new group in the directory etcd yet",
    kept: "nothing was changed",
    todo: "check that the other groups have leaders and use the same --directory-etcd",
  },
  SLOTS_VALUE_TOO_LARGE: {
    retryable: false,
    what: "a collection element is too large to migrate (more than 63 MiB)",
    kept: "the slots remain with their current group, which has served them throughout",
    todo: "delete the element (`CLUSTER GETKEYSINSLOT` lists keys), or leave its slot out",
  },
  SLOTS_TARGET_FULL: {
    retryable: false,
    what: "the target group has no room for the keys of these slots",
    kept: "the slots remain with their current group, and the target deletes its copies",
    todo: "migrate fewer slots, raise the limit in all groups, or give the target more memory",
  },
  SLOTS_TARGET_UNENCRYPTED: {
    retryable: false,
    what: "the target group would write the keys of an encrypted group to its disks as plaintext",
    kept: "no slot was moved, and no key was copied",
    todo: "complete the steps of docs/operations/plaintext-to-sealed.md in the target group",
  },
  SLOTS_OTHER_DATABASE: {
    retryable: false,
    what: "a database other than 0 has keys, but a cluster with several groups has only database 0",
    kept: "no slot was moved, and all keys remain where they are",
    todo:
      "switch the applications that use that database to database 0, transfer its keys with MOVE " +
      "or delete them with FLUSHDB, and try again",
  },
  SLOTS_GROUPS_DIFFER: {
    retryable: false,
    what: "the target group is configured differently, so clients could see different behavior",
    kept: "no slot was moved",
    todo:
      "copy the users with `strongroom cluster sync-users`, and run the same FUNCTION LOAD and " +
      "CONFIG SET commands in both groups; or add --force",
  },
  SLOTS_NOT_ASSIGNED: {
    retryable: true,
    what: "the slots without an owner cannot be assigned safely right now",
    kept: "nothing was changed",
    todo: "start all groups, wait for any migration to end, and repeat the command",
  },
  RECOVERY_SLOTS_DIFFER: {
    retryable: false,
    what: "the chosen data does not match the cluster's slots, usually after a later migration",
    kept: "the log stays closed, and no group has lost any data or slots",
    todo:
      "recover from newer data, or restore all groups to the same time; --give-up-slots deletes " +
      "this group's keys in those slots, so read docs/operations/groups.md before you use it",
  },
  USERS_DIFFER: {
    retryable: false,
    what: "the ACL users differ between groups, so a revoked login may still work in one of them",
    kept: "each group keeps enforcing its own users",
    todo:
      "run `strongroom cluster sync-users --from GROUP` with the group whose users are correct; " +
      "--dry-run lists the differences",
  },
  USERS_NOT_COPIED: {
    retryable: true,
    what: "a group could not take over the users",
    kept: "every group has either all of its old users or all of the new ones",
    todo: "make sure that the group accepts writes and runs this version, and repeat the command",
  },
  USERS_SOURCE_OPEN: {
    retryable: false,
    what: "copying these users would let anyone into a group that requires a login",
    kept: "every group that requires a login has kept its users",
    todo: "check --from; if you do want no password, first remove it in each group yourself",
  },
  GROUP_SETUP_PENDING: {
    retryable: true,
    what: "a new group has not copied the cluster's users, functions and settings yet",
    kept: "its nodes admit no clients and keep trying, and the other groups are unchanged",
    todo:
      "make sure that a group with slots is running, which in a new cluster must be group 0; " +
      "check that both groups have the same directory etcd and KEK, and reach each other's peer " +
      "ports; if all other groups are permanently gone, discard this one and restore their backup",
  },
  JOIN_GROUP_OPEN: {
    retryable: false,
    what: "this new node requires a password, but the group that it has joined does not",
    kept: "the group's users are unchanged, and its clients keep working",
    todo:
      "set the password in the group first, with CONFIG SET requirepass, or remove the setting; " +
      "then start this node again",
  },
  GROUP_REMOVED: {
    retryable: false,
    what: "this node's group has been removed from the cluster",
    kept: "its files were not deleted, but the cluster no longer uses them",
    todo:
      "do not start the node again, and delete its data directory. To add the machine again, " +
      "start it with an empty directory and a new --group",
  },
  GROUP_REMOVAL_REFUSED: {
    retryable: false,
    what: "the group cannot be removed yet",
    kept: "the group and its data stay in the cluster",
    todo:
      "move all its slots away with `cluster move`, delete its queues if it has any, wait a " +
      "moment, and repeat the command; " +
      "if its nodes are permanently gone, use --force",
  },
  SLOTS_MOVE_FAILED: {
    retryable: true,
    what: "the slot migration failed",
    kept: "the slots and all their data remain with their current group",
    todo: "try again, with fewer slots at a time if keys are changing too fast",
  },
} as const satisfies Record<string, ErrorRow>;
