/**
 * RESTORE key ttl serialized-value [REPLACE] [ABSTTL] [IDLETIME seconds] [FREQ frequency]
 *
 * Reply: OK. Creates a key from a DUMP payload. The ttl is in milliseconds, 0 for none. IDLETIME
 * and FREQ apply only to this node. https://redis.io/docs/latest/commands/restore/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { type Accesses, accessesOfNew } from "../../keyspace/api.ts";
import { commandPrice } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { expireAtMax } from "../expiry.ts";
import { decodePaid, sizeOf, storeLoaded } from "../rdb/loading.ts";
import { isCompactHash, isPayload, rdbType } from "../rdb/payload.ts";

/** The first byte of a compressed string in a payload. */
const compressedMark = 0xc3;

const compactHashError =
  "ERR Bad data format: RESTORE cannot read a compact hash of Redis 8.10, and has changed " +
  "nothing. Copy the key with HGETALL and HSET, or with strongroom import";

interface Parsed {
  readonly key: Buffer;
  /** Parsed in `run`, because Redis looks up the key before it reads the time and the value. */
  readonly args: Args;
  readonly replace: boolean;
  readonly absolute: boolean;
  readonly accesses: Partial<Accesses>;
}

function parse(args: Args): Parsed {
  let replace = false;
  let absolute = false;
  let accesses: Partial<Accesses> = {};
  for (let at = 3; at < args.count; at++) {
    const more = at + 1 < args.count;
    if (args.is(at, "replace")) replace = true;
    else if (args.is(at, "absttl")) absolute = true;
    else if (args.is(at, "idletime") && more && accesses.frequency === undefined) {
      const idleSeconds = args.long(++at);
      if (idleSeconds < 0) throw new CommandError("ERR Invalid IDLETIME value, must be >= 0");
      accesses = { idleSeconds };
    } else if (args.is(at, "freq") && more && accesses.idleSeconds === undefined) {
      const frequency = args.long(++at);
      if (frequency < 0 || frequency > 255)
        throw new CommandError("ERR Invalid FREQ value, must be >= 0 and <= 255");
      accesses = { frequency };
    } else throw syntaxError();
  }
  return { key: args.bytes(0), args, replace, absolute, accesses };
}

function run({ db }: CommandContext, parsed: Parsed, reply: Reply): void {
  const { key, args, replace, absolute, accesses } = parsed;
  if (!replace && db.exists(key)) throw new CommandError("BUSYKEY Target key name already exists.");
  const ttl = args.int64(1);
  if (ttl < 0n) throw new CommandError("ERR Invalid TTL value, must be >= 0");
  const payload = args.bytes(2);
  db.budget.pay(payload.length * commandPrice.checksumByte);
  if (!isPayload(payload, db))
    throw new CommandError("ERR DUMP payload version or checksum are wrong");
  if (isCompactHash(payload)) throw new CommandError(compactHashError);
  const loaded = decodePaid(db, payload);
  if (loaded === null) throw new CommandError("ERR Bad data format");
  // The sum wraps at 64 bits, as in Redis. Such a key expires immediately.
  const when = absolute ? ttl : BigInt.asIntN(64, ttl + BigInt(db.nowMs));
  db.reserve(key, sizeOf(loaded, key.length));
  const replaced = db.delete(key);
  if (ttl !== 0n && when <= BigInt(db.nowMs)) {
    if (replaced) db.notify("g", "del", key);
  } else {
    storeLoaded(db, key, loaded, ttl === 0n ? 0 : Math.min(Number(when), expireAtMax));
    // Redis treats the key as new here, unlike in other commands that replace a collection.
    if (replaced && !("value" in loaded)) db.notify("n", "new", key);
    db.setAccesses(key, { ...accessesOfNew, ...accesses });
    db.notify("g", "restore", key);
  }
  reply.ok();
}

export const restore = defineCommand<Parsed>({
  name: "restore",
  code: 0x010c,
  arity: -4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "OW update" }],
  group: "generic",
  since: "2.6.0",
  categories: ["keyspace", "dangerous"],
  summary: "Decodes a DUMP payload into a key",
  complexity: "O(size of the payload)",
  arguments:
    "key@0 ttl:integer serialized-value replace=^3.0.0? absttl=^5.0.0? " +
    "seconds:integer=IDLETIME^5.0.0? frequency:integer=FREQ^5.0.0?",
  parse,
  cost: {
    changes: "copies",
    unitsMax({ args }) {
      const payload = args.bytes(2);
      // Only a collection can expand a few compressed bytes into many elements.
      const expands = payload[0] !== rdbType.string && payload.includes(compressedMark);
      return payload.length * (expands ? 4000 : 200);
    },
  },
  preload: {
    keys({ db }, { key, replace }, needs) {
      // A time in the past deletes the key.
      if (replace) needs.deletes(db, key);
      else needs.read(db, key);
    },
  },
  run,
});

/** The name that a Redis Cluster uses in MIGRATE. */
export const restoreAsking = defineCommand<Parsed>({
  ...restore,
  name: "restore-asking",
  code: 0x010e,
  flags: ["write", "denyoom", "asking"],
  group: "server",
  since: "3.0.0",
  summary: "Works like RESTORE, for MIGRATE in a Redis Cluster",
  isSystem: true,
});
