/**
 * All commands of hashes, for the table of commands.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { hdel } from "./hdel.ts";
import { hexists } from "./hexists.ts";
import { hget } from "./hget.ts";
import { hgetall } from "./hgetall.ts";
import { hincrby } from "./hincrby.ts";
import { hincrbyfloat } from "./hincrbyfloat.ts";
import { hkeys } from "./hkeys.ts";
import { hlen } from "./hlen.ts";
import { hmget } from "./hmget.ts";
import { hmset } from "./hmset.ts";
import { hrandfield } from "./hrandfield.ts";
import { hscan } from "./hscan.ts";
import { hset } from "./hset.ts";
import { hsetnx } from "./hsetnx.ts";
import { hstrlen } from "./hstrlen.ts";
import { hvals } from "./hvals.ts";

export const hashCommands: readonly CommandSpec[] = [
  hset,
  hmset,
  hsetnx,
  hget,
  hmget,
  hdel,
  hlen,
  hstrlen,
  hexists,
  hkeys,
  hvals,
  hgetall,
  hincrby,
  hincrbyfloat,
  hrandfield,
  hscan,
];
