/**
 * SYNC, PSYNC and REPLCONF, with which Redis replicas and `redis-cli --rdb` request the data. They
 * follow replication.c of Redis 7.0. See docs/moving-back-to-redis.md.
 * @module
 */
import { isStrongroomError } from "../../../../base/errors.ts";
import type {
  RedisHandshake,
  RedisSyncRequest,
} from "../../../../replica/api/redis-replicas-api.ts";
import type { Args } from "../../../../state/commands/args.ts";
import { syntaxError } from "../../../../state/commands/errors.ts";
import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call } from "../../context.ts";
import { newHandshake, RedisReplicaConnection } from "../../redis-replica.ts";
import { command } from "../define.ts";

async function synchronize(call: Call, position: RedisSyncRequest["position"]): Promise<void> {
  const name = position === null ? "sync" : "psync";
  try {
    const resync = await new RedisReplicaConnection(call.server, call.client, name).open(position);
    call.audit?.about([{ detail: { resync } }]);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    // After any other error, a replica would fall back to SYNC, which has no acknowledgements.
    const isFinal = isStrongroomError(error, "REDIS_REPLICAS_OFF", "REDIS_REPLICA_FORBIDDEN");
    const prefix = isFinal || position === null ? "ERR" : "NOMASTERLINK";
    throw new CommandError(`${prefix} ${error.explain()}`);
  }
}

const flags = ["admin", "noscript", "no_async_loading", "no_multi"];

export const sync = command({
  name: "sync",
  arity: 1,
  since: "1.0.0",
  flags,
  summary: "Sends all data and all later changes in plaintext, if --redis-replicas allows it",
  complexity: "O(N)",
  audited: () => null,
  run: (call) => synchronize(call, null),
});

export const psync = command({
  name: "psync",
  arity: -3,
  since: "2.8.0",
  flags,
  summary: "Like SYNC, but continues at an offset if the backlog still contains it",
  complexity: "O(N)",
  arguments: "replicationid offset:integer",
  audited: () => null,
  run(call) {
    const { args } = call;
    if (args.count > 2) throw new CommandError("ERR PSYNC FAILOVER is not supported");
    return synchronize(call, { id: args.beginning(0, 41), offset: Number(args.int64(1)) });
  },
});

function contentsOf(filter: string): RedisHandshake["contents"] {
  if (filter === "") return "nothing";
  if (filter.toLowerCase() === "functions") return "functions";
  throw new CommandError(`ERR Unrecognized rdb-filter-only option: ${filter}`);
}

/** Options that have no effect here. A replica then uses the basic protocol. */
const ignoredOptions = new Set(["ip-address", "rdb-no-compress", "rdb-no-checksum"]);

function applyOption(handshake: RedisHandshake, args: Args, at: number): void {
  const option = args.beginning(at, 64);
  const name = option.toLowerCase();
  const value = args.beginning(at + 1, 64);
  if (name === "listening-port") handshake.port = Math.min(Math.max(args.long(at + 1), 0), 65_535);
  else if (name === "capa") handshake.acceptsEndMarker ||= value.toLowerCase() === "eof";
  else if (name === "version") handshake.valkeyMajor = Number.parseInt(value, 10) || 0;
  else if (name === "rdb-only") handshake.isSnapshotOnly = args.long(at + 1) === 1;
  else if (name === "rdb-filter-only") handshake.contents = contentsOf(value);
  else if (!ignoredOptions.has(name))
    throw new CommandError(`ERR Unrecognized REPLCONF option: ${option}`);
}

export const replconf = command({
  name: "replconf",
  arity: -1,
  since: "3.0.0",
  flags: ["admin", "noscript", "loading", "stale", "allow_busy"],
  summary: "Describes a Redis replica before SYNC or PSYNC, or acknowledges an offset",
  isSystem: true,
  refusedInExec: "ERR REPLCONF is not allowed inside a transaction",
  run({ client: { session }, args, reply }) {
    if (args.count % 2 !== 0) throw syntaxError();
    // As in Redis, these two get no reply.
    if (args.count > 0 && args.is(0, "getack")) return;
    if (args.count > 0 && args.is(0, "ack")) {
      session.replica?.acknowledge(Number(args.int64(1)));
      return;
    }
    session.handshake ??= newHandshake();
    for (let at = 0; at < args.count; at += 2) applyOption(session.handshake, args, at);
    reply.ok();
  },
});
