/**
 * DEBUG POPULATE count [prefix] [size]. O(count). Creates the keys prefix:0, prefix:1 … with the
 * values value:0, value:1 …, padded with zero bytes or truncated to `size` bytes. Existing keys do
 * not change. The keys are written like SETNX: through the log, durable, on every node. +OK at the
 * end.
 * @module
 */

import type { Reply } from "../../../../../resp/reply.ts";
import { ReplyError, ValueReply } from "../../../../../resp/values.ts";
import { Args } from "../../../../../state/commands/args.ts";
import type { CommandSpec } from "../../../../../state/commands/command.ts";
import { checkStringLength } from "../../../../../state/commands/limits.ts";
import { setnx } from "../../../../../state/commands/strings/setnx.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call, ClientConnection } from "../../../context.ts";
import type { Client, Engine } from "../../../engine-api.ts";
import type { DebugSubcommand } from "./subcommand.ts";

const outOfRange = "ERR value is out of range, must be positive";
/** Maximum number of keys and bytes that are submitted before waiting, to bound the memory. */
const keysAtOnceMax = 512;
const bytesAtOnceMax = 1 << 20;

/** The engine's client of these writes. Slow writes are attributed to the calling connection. */
class Writer implements Client {
  readonly reply: Reply;
  readonly closed = false;
  readonly hasDeferredReads = false;
  readonly session: ClientConnection["session"];
  readonly address: string;
  private readonly engine: Engine;
  private readonly db: number;
  private readonly values = new ValueReply();
  private inFlight = 0;
  private done: () => void = () => {};

  constructor(engine: Engine, client: ClientConnection) {
    this.engine = engine;
    this.reply = this.values;
    this.session = client.session;
    this.address = client.address;
    this.db = client.session.db;
  }

  completed(count: number): void {
    this.inFlight -= count;
    if (this.inFlight === 0) this.done();
  }

  readReady(): void {}

  /** Resolves when all pairs are durable. @throws CommandError for the first error reply. */
  async write(pairs: readonly Args[]): Promise<void> {
    const settled = new Promise<void>((resolve) => {
      this.done = resolve;
    });
    this.inFlight = pairs.length;
    for (const pair of pairs) this.engine.write(this, setnx as CommandSpec, this.db, pair);
    await settled;
    while (this.values.complete > 0) {
      const value = this.values.take();
      if (value instanceof ReplyError) throw new CommandError(value.message);
    }
  }
}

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
  const writer = new Writer(server.engine, client);
  for (let from = 0; from < count && server.clients.has(client.id); from += atOnce) {
    const pairs: Args[] = [];
    for (let n = from; n < Math.min(from + atOnce, count); n++)
      pairs.push(Args.of(Buffer.concat([prefix, Buffer.from(`:${n}`)]), filled(n, size)));
    await writer.write(pairs);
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
