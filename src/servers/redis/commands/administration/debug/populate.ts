/**
 * DEBUG POPULATE count [prefix] [size]. O(count). Creates the keys prefix:0, prefix:1 … with the
 * values value:0, value:1 …, padded with zero bytes or truncated to `size` bytes. Existing keys do
 * not change. The keys are written like SETNX: through the log, durable, on every node. +OK at the
 * end.
 * @module
 */

import { call, unlessError } from "../../../../../replica/api/call.ts";
import { Args } from "../../../../../state/commands/args.ts";
import type { CommandSpec } from "../../../../../state/commands/command.ts";
import { checkStringLength } from "../../../../../state/commands/limits.ts";
import { setnx } from "../../../../../state/commands/strings/setnx.ts";
import type { Call } from "../../../context.ts";
import type { DebugSubcommand } from "./subcommand.ts";

const outOfRange = "ERR value is out of range, must be positive";
/** Maximum number of keys and bytes that are submitted before waiting, to bound the memory. */
const keysAtOnceMax = 512;
const bytesAtOnceMax = 1 << 20;

function filled(n: number, size: number): Buffer {
  const text = Buffer.from(`value:${n}`);
  if (size === 0) return text;
  const value = Buffer.alloc(size);
  text.copy(value);
  return value;
}

async function run({ server, client, args, reply }: Call): Promise<void> {
  const count = args.integer(0, outOfRange, 0);
  const prefix = args.count > 1 ? Buffer.from(args.bytes(1)) : Buffer.from("key");
  const size = args.count > 2 ? args.integer(2, outOfRange, 0) : 0;
  checkStringLength(0, size);
  const pairBytes = prefix.length + size + 64;
  const atOnce = Math.max(1, Math.min(keysAtOnceMax, Math.floor(bytesAtOnceMax / pairBytes)));
  const write = (pair: Args) => call(server.engine, setnx as CommandSpec, client.session.db, pair);
  for (let from = 0; from < count && server.clients.has(client.id); from += atOnce) {
    const pairs: Args[] = [];
    for (let n = from; n < Math.min(from + atOnce, count); n++)
      pairs.push(Args.of(Buffer.concat([prefix, Buffer.from(`:${n}`)]), filled(n, size)));
    for (const value of await Promise.all(pairs.map(write))) unlessError(value);
  }
  reply.ok();
}

export const populate: DebugSubcommand = {
  name: "populate",
  arguments: "count prefix? size?",
  summary: "Writes numbered strings as test data",
  argumentsMin: 1,
  argumentsMax: 3,
  later: true,
  run,
};
