/**
 * DEBUG OBJECT key. O(size), because it serialises the value like DUMP. A status line with Redis's
 * fields: number of references, encoding, size of the serialised value, last access on this node.
 * The address is always 0x0.
 * @module
 */

import { type CommandSpec, defineCommand } from "../../../../../state/commands/command.ts";
import { payloadOf } from "../../../../../state/commands/rdb/dumping.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import { requireData } from "../../../known-state.ts";
import type { DebugSubcommand } from "./subcommand.ts";

/** The overhead of a DUMP payload, which consists of the type, the version and the checksum. */
const payloadOverheadBytes = 11;
/** Redis's access clock, in seconds modulo 2^24. */
const lruMask = 0xffffff;

const about: CommandSpec = defineCommand<Buffer>({
  name: "debug",
  code: 0,
  arity: 3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "server",
  since: "1.0.0",
  summary: "Shows a value's encoding, encoded size and last access",
  touches: false,
  parse: (args) => args.bytes(0),
  run: ({ keyspace, db }, key, reply) => {
    keyspace.execution.countHits(false);
    const accesses = db.accesses(key);
    if (accesses === null) throw new CommandError("ERR no such key");
    const idle = accesses.idleSeconds ?? 0;
    const encoding = db.encoding(key);
    const payload = payloadOf(db, key, db.typeOf(key));
    const bytes = (payload?.length ?? 0) - payloadOverheadBytes;
    const lru = (Math.floor(db.nowMs / 1000) - idle) & lruMask;
    reply.simple(
      `Value at:0x0 refcount:1 encoding:${encoding} serializedlength:${bytes} ` +
        `lru:${lru} lru_seconds_idle:${idle}`,
    );
  },
}) as CommandSpec;

export const object: DebugSubcommand = {
  name: "object",
  arguments: "key",
  summary: "Shows a value's encoding, encoded size and last access",
  argumentsMin: 1,
  argumentsMax: 1,
  run: ({ server, client, args, reply }) => {
    requireData(server.engine);
    server.engine.read(about, client.session.db, args, reply);
  },
};
