/**
 * Errors of Redis replicas that follow a node.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const redisReplicaErrors = {
  // Redis reads at most 255 bytes of the reply to PSYNC.
  REDIS_REPLICAS_OFF: {
    retryable: false,
    what: "this node does not serve Redis replicas or redis-cli --rdb",
    kept: "no data was sent",
    todo:
      "restart it with --redis-replicas to allow these plaintext copies, or export an RDB file " +
      "with `strongroom backup export`",
  },
  REDIS_REPLICA_FORBIDDEN: {
    retryable: false,
    what: "this connection may not receive the data",
    kept: "nothing more is sent",
    todo: "use TLS unless you connect over the loopback, and a user with %R~* +psync +replconf",
  },
  REDIS_REPLICA_INTERRUPTED: {
    retryable: true,
    what: "the node cannot serve Redis replicas at the moment",
    kept: "the replica keeps its data",
    todo: "wait for the replica to reconnect, which it does automatically",
  },
  REDIS_REPLICA_UNSUPPORTED: {
    retryable: false,
    what: "the Redis replica cannot store some of the data",
    kept: "the replica keeps its earlier data, but receives no more changes",
    todo:
      "use a server that supports the data and restart this node with the matching " +
      "--redis-replicas settings, or remove the data",
  },
  REDIS_REPLICA_TOO_SLOW: {
    retryable: true,
    what: "the Redis replica does not keep up",
    kept: "clients of this node are not affected, and the replica reconnects automatically",
    todo: "check the replica and its network, or raise client-output-buffer-limit for replicas",
  },
  REDIS_REPLICA_NO_MEMORY: {
    retryable: true,
    what: "the node has too little free memory to prepare a snapshot for a Redis replica",
    kept: "clients of this node are not affected, and the replica keeps its earlier data",
    todo: "give the node more memory, or lower cache-bytes until the replica is online",
  },
  REDIS_REPLICA_FAILED: {
    retryable: true,
    what: "the data for a Redis replica could not be read",
    kept: "clients of this node are not affected, and the replica keeps its earlier data",
    todo: "check the node with `strongroom health` and `strongroom verify`",
  },
  SLOTS_REDIS_REPLICAS: {
    retryable: false,
    what: "slots cannot be migrated from or to a group that a Redis replica follows",
    kept: "nothing was changed",
    todo:
      "stop the replicas that INFO replication lists on the group's nodes with REPLICAOF NO ONE, " +
      "and let them follow again after the migration",
  },
} as const satisfies Record<string, ErrorRow>;
