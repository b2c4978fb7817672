/**
 * WAIT numreplicas timeout, and WAITAOF numlocal numreplicas timeout. The number of other nodes
 * that have applied the writes of this connection. Always 0 without a cluster. A write is already
 * durable before its reply (in a cluster, on a majority of etcd members), so WAITAOF reports 1 for
 * this node. With `appendfsync everysec`, it first waits for the disk.
 * @module
 */
import {
  parseWait,
  parseWaitAof,
  type ReplicationWait,
} from "../../../../state/commands/replication-waits.ts";
import type { Call } from "../../context.ts";
import { command } from "../define.ts";

function waitFor(
  { server, client }: Call,
  { count, timeoutMs }: ReplicationWait,
  answer: (nodes: number) => void,
): Promise<void> | void {
  const { cluster, engine, clients } = server;
  if (cluster === null) return answer(0);
  const gone = (): boolean => !clients.has(client.id);
  return cluster.applied(engine.appliedIndex, count, timeoutMs, gone).then(answer);
}

/** Waits until all writes so far are durable, or replies with 0 after the timeout. */
function waitForDisk({ server, args, isQueued }: Call, answer: (local: number) => void) {
  const { log } = server.engine;
  const { timeoutMs } = parseWaitAof(args);
  if (isQueued || args.long(0) === 0) return answer(0);
  return new Promise<number>((resolve) => {
    const isTimed = timeoutMs > 0 && timeoutMs < 2 ** 31;
    const cancel = isTimed ? server.host.later(timeoutMs, () => resolve(0)) : () => {};
    log
      .untilDurable?.()
      .then(
        () => resolve(1),
        () => resolve(0),
      )
      .finally(cancel);
  }).then(answer);
}

export const wait = command({
  name: "wait",
  tips: ["request_policy:all_shards", "response_policy:agg_min"],
  arity: 3,
  flags: ["blocking"],
  group: "generic",
  since: "3.0.0",
  summary: "Waits until other nodes have applied this connection's writes",
  complexity: "O(nodes)",
  arguments: "numreplicas:integer timeout:integer",
  answersLater: (_, { cluster }) => cluster !== null,
  run: (call) => waitFor(call, parseWait(call.args), (nodes) => call.reply.integer(nodes)),
});

export const waitaof = command({
  ...wait,
  name: "waitaof",
  arity: 4,
  since: "7.2.0",
  summary: "Works like WAIT, and confirms that the writes are durable",
  arguments: "numlocal:integer numreplicas:integer timeout:integer",
  run: (call) => {
    const answer = (local: number, nodes = 0): void => {
      call.reply.array(2);
      call.reply.integer(local);
      call.reply.integer(nodes);
    };
    if (call.server.engine.log.isDurable === false) return waitForDisk(call, answer);
    return waitFor(call, parseWaitAof(call.args), (nodes) => answer(1, nodes));
  },
});
