/**
 * XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]
 *
 * Reply: each key that has entries with higher ids, with `count` of them; a nil array if there is
 * none. `$` stands for the highest id so far. `+` reads the last entry.
 * https://redis.io/docs/latest/commands/xread/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { idAfter, idBefore, idText, zeroId } from "../../keyspace/streams/ids.ts";
import { openStream, type Stream } from "../../keyspace/streams/stream.ts";
import type { Args } from "../args.ts";
import { defineBlocking } from "../blocking.ts";
import { defineCommand } from "../command.ts";
import { ByteNames } from "../distinct.ts";
import { idAt } from "./ids.ts";
import { openedOnce } from "./lookup.ts";
import { findStreamKeys, isBlocking, parseRead, type ReadCall } from "./read-arguments.ts";
import { type Found, writeFound } from "./replying.ts";
import { part, readRange } from "./writing.ts";

type Open = (key: Buffer) => Stream | null;

const opener = (db: Database): Open => openedOnce((key) => openStream(db.stream(key)));

/** The id after which a client reads each key. @throws CommandError */
function idsOf(open: Open, { args, keys, idsAt }: ReadCall): Buffer[] {
  return keys.map((key, n) => {
    const stream = open(key);
    if (args.is(idsAt + n, "$")) return stream?.header.lastId ?? zeroId;
    if (args.is(idsAt + n, "+")) return (stream && idBefore(stream.topId)) ?? zeroId;
    if (args.is(idsAt + n, ">"))
      throw new CommandError(
        "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> " +
          "<consumer> option.",
      );
    return idAt(args, idsAt + n);
  });
}

function read(db: Database, call: ReadCall, reply: Reply): boolean {
  const open = opener(db);
  const ids = idsOf(open, call);
  const found: Found[] = [];
  for (const [n, key] of call.keys.entries()) {
    const start = idAfter(ids[n]);
    const stream = open(key);
    if (start === null || stream === null) continue;
    const available = stream.range(start).count;
    const count = call.count === 0 ? available : Math.min(available, call.count);
    if (count > 0) found.push({ key, stream, start, count, history: null });
  }
  if (!db.budget.isStrict) readFound(db, found);
  if (found.length > 0) writeFound(found, reply);
  return found.length > 0;
}

/** With BLOCK the command is logged, so the budget cannot abort its reply. */
function readFound({ budget }: Database, found: readonly Found[]): void {
  const { used } = budget;
  budget.reading(() => {
    for (const { stream, start, count } of found)
      readRange(stream, part(stream.range(start), count));
  });
  budget.need(budget.used - used, 0);
}

const parts = {
  name: "xread",
  arity: -4,
  flags: ["readonly", "blocking", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RO access", keys: { keyword: "STREAMS", startFrom: 1, half: true } }],
  group: "stream",
  since: "5.0.0",
  summary: "Reads the entries after an id from streams, and can wait for them",
  complexity: "O(log N + entries of the reply) per key",
  arguments: "count:integer=? milliseconds:integer=BLOCK? streams={key@0* id*}",
  parse: (args: Args) => parseRead(args, false),
  findKeys: findStreamKeys,
} as const;

/** Positions of the keys of waiting clients. A change of one key must not search all of them. */
const positions = new WeakMap<ReadCall, { names: ByteNames; byName: Map<string, number> }>();

/** The id after which a waiting client reads a key. */
function idFor(call: ReadCall, key: Buffer): Buffer {
  let known = positions.get(call);
  if (known === undefined) {
    known = { names: new ByteNames(), byName: new Map() };
    // For a repeated key, the first position is used.
    for (let n = call.keys.length - 1; n >= 0; n--)
      known.byName.set(known.names.of(call.keys[n]), n);
    positions.set(call, known);
  }
  return idAt(call.args, call.idsAt + (known.byName.get(known.names.of(key)) as number));
}

/** XREAD with BLOCK. */
const xreadBlocking = defineBlocking<ReadCall>({
  ...parts,
  code: 0x0a0e,
  // The command changes no data, so it is accepted while the disk is full.
  frees: true,
  waits: {
    type: "stream",
    keys: ({ keys }) => keys,
    timeoutMs: ({ blockMs }) => blockMs ?? 0,
    timeoutIndex: ({ blockAt }) => blockAt,
    begin: ({ db }, call, reply) => read(db, call, reply),
    settled({ db }, call, args) {
      const ids = idsOf(opener(db), call).map((id) => Buffer.from(idText(id)));
      return [...args.slice(0, call.idsAt), ...ids];
    },
    reads: {
      after: (call, key) => idFor(call, key).toString("latin1"),
      top({ db }, key) {
        const stream = db.typeOf(key) === "stream" ? openStream(db.stream(key)) : null;
        return stream?.topId.toString("latin1") ?? "";
      },
    },
  },
});

export const xread = defineCommand<ReadCall>({
  ...parts,
  code: 0,
  blocking: { spec: xreadBlocking, isMeant: isBlocking },
  run({ db }, call, reply) {
    if (!read(db, call, reply)) reply.nilArray();
  },
});
