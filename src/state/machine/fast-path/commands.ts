/**
 * The closed list of commands that the addon can run. native/src/fastpath/table.c has the same
 * list in the same order, and defines which forms of each command it takes. The list is part of the
 * meaning of a log entry, because its writes have a free allowance (`shortWrite`).
 * @module
 */
import type { CommandSpec } from "../../commands/command.ts";
import { commandNamed } from "../../commands/table.ts";
import type { EventClass } from "../../keyspace/collections.ts";

export interface FastCommand {
  readonly spec: CommandSpec;
  /** The keyspace event for a call that changes its key, or null if the only event is "del". */
  readonly event: { readonly type: EventClass; readonly name: string } | null;
}

function fast(command: string, type?: EventClass, name = command): FastCommand {
  return { spec: commandNamed(command) as CommandSpec, event: type ? { type, name } : null };
}

export const fastCommands: readonly FastCommand[] = [
  fast("get"),
  fast("exists"),
  fast("hget"),
  fast("hgetall"),
  fast("lrange"),
  fast("sismember"),
  fast("zscore"),
  fast("zrange"),
  fast("set", "$"),
  fast("setex", "$", "set"),
  fast("incr", "$", "incrby"),
  fast("decr", "$", "incrby"),
  fast("incrby", "$"),
  fast("del"),
  fast("expire", "g"),
  fast("hset", "h"),
  fast("hincrby", "h"),
  fast("hdel", "h"),
  fast("lpush", "l"),
  fast("rpush", "l"),
  fast("lpop", "l"),
  fast("rpop", "l"),
  fast("sadd", "s"),
  fast("srem", "s"),
  fast("zadd", "z"),
  fast("zrem", "z"),
  fast("xadd", "t"),
];

const isListed = new Uint8Array(0x1_0000);
for (const { spec } of fastCommands) if (spec.code !== 0) isListed[spec.code] = 1;

/** True if the code belongs to one of the listed write commands. */
export const isFastCode = (code: number): boolean => isListed[code] === 1;
