/**
 * WAIT numreplicas timeout. The number of other nodes that have applied the writes of this
 * connection. Always 0 without a cluster. A write is durable before its reply anyway, in a cluster
 * on most members of etcd.
 * @module
 */
import { CommandError } from "../../../../state/keyspace/errors.ts";
import { command } from "../define.ts";

export const wait = command({
  name: "wait",
  tips: ["request_policy:all_shards", "response_policy:agg_min"],
  arity: 3,
  flags: ["noscript"],
  group: "generic",
  since: "3.0.0",
  summary: "Waits until other nodes have applied this connection's writes",
  complexity: "O(nodes)",
  arguments: "numreplicas:integer timeout:integer",
  answersLater: (_, { cluster }) => cluster !== null,
  run: ({ server, client, args, reply }) => {
    const count = args.int64(0);
    const timeout = args.int64(1, "ERR timeout is not an integer or out of range");
    if (timeout < 0n) throw new CommandError("ERR timeout is negative");
    const { cluster, engine, clients } = server;
    if (cluster === null) {
      reply.integer(0);
      return;
    }
    const gone = (): boolean => !clients.has(client.id);
    return cluster
      .applied(engine.status().appliedIndex, Number(count), Number(timeout), gone)
      .then((found) => reply.integer(found));
  },
});
