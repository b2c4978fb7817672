/**
 * XADD key [NOMKSTREAM] [MAXLEN | MINID [= | ~] threshold [LIMIT count]] * | id field value
 * [field value ...]
 *
 * Reply: the id of the new entry; nil if the key is absent and NOMKSTREAM is given.
 * https://redis.io/docs/latest/commands/xadd/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { newEntry } from "../../keyspace/streams/entry.ts";
import { idAfter, idText, isZero, maxId, newId } from "../../keyspace/streams/ids.ts";
import { openOrNew } from "../../keyspace/streams/stream.ts";
import { needTrim, type Trim, trimStream } from "../../keyspace/streams/trim.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { wrongArity } from "../errors.ts";
import { keysFrom } from "../key-args.ts";
import { type GivenId, givenIdAt } from "./ids.ts";
import { TrimOptions } from "./trimming.ts";

interface Parsed {
  readonly key: Buffer;
  /** Null: the time of the entry decides. */
  readonly given: GivenId | null;
  readonly createsKey: boolean;
  readonly trim: Trim | null;
  /** Name, value, name, value … */
  readonly fields: readonly Buffer[];
}

/** Redis stores an entry in one listpack. */
const contentBytesMax = 2 ** 30;

function parse(args: Args): Parsed {
  const options = new TrimOptions();
  let createsKey = true;
  let given: GivenId | null = null;
  let at = 1;
  for (; at < args.count && !args.is(at, "*"); at++) {
    const last = options.parse(args, at);
    if (last >= 0) at = last;
    else if (args.is(at, "nomkstream")) createsKey = false;
    else {
      given = givenIdAt(args, at);
      break;
    }
  }
  const trim = options.finish();
  const fields = args.count - at - 1;
  if (fields < 2 || fields % 2 !== 0) throw wrongArity("xadd");
  if (given?.hasSequence === true && isZero(given.id))
    throw new CommandError("ERR The ID specified in XADD must be greater than 0-0");
  return { key: args.bytes(0), given, createsKey, trim, fields: keysFrom(args, at + 1) };
}

const tooLarge = (): CommandError => new CommandError("ERR Elements are too large to be stored");

/** @throws CommandError */
function nextId(last: Buffer, given: GivenId | null, nowMs: number): Buffer {
  if (last.equals(maxId))
    throw new CommandError(
      "ERR The stream has exhausted the last possible ID, unable to add more items",
    );
  if (given === null) return newId(last, nowMs) as Buffer;
  let { id } = given;
  if (!given.hasSequence && id.compare(last, 0, 8, 0, 8) === 0) {
    id = idAfter(last) as Buffer;
    // Redis gives this reply if no sequence number is left for the time.
    if (id.compare(last, 0, 8, 0, 8) !== 0) throw tooLarge();
  }
  if (id.compare(last) <= 0)
    throw new CommandError(
      "ERR The ID specified in XADD is equal or smaller than the target stream top item",
    );
  return id;
}

function run(db: Database, parsed: Parsed, reply: Reply): void {
  const { key, given, createsKey, trim, fields } = parsed;
  const records = db.stream(key);
  if (records.length === 0 && !createsKey) {
    reply.nil();
    return;
  }
  const stream = openOrNew(records);
  const id = nextId(stream.header.lastId, given, db.nowMs);
  const entry = newEntry(fields);
  if (entry.contentBytes > contentBytesMax) throw tooLarge();
  if (trim !== null) needTrim(stream, trim);
  stream.append(id, entry);
  reply.bulkText(idText(id));
  db.notify("t", "xadd", key);
  if (trim !== null && trimStream(stream, trim) > 0) db.notify("t", "xtrim", key);
  stream.save();
  db.wake(key);
}

export const xadd = defineCommand<Parsed>({
  name: "xadd",
  code: 0x0a01,
  arity: -5,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [
    {
      flags: "RW update",
    },
  ],
  tips: ["nondeterministic_output"],
  argumentUnits: 120,
  group: "stream",
  since: "5.0.0",
  summary: "Writes an entry at the end of a stream, and can trim the stream",
  complexity: "O(log N + trimmed entries)",
  arguments:
    "key@0 nomkstream=^6.2.0? trim?{strategy{maxlen=|minid=^6.2.0} operator?{equal='='|" +
    "approximately='~'} threshold count:integer=LIMIT^6.2.0?} id_or_auto{auto_id='*'|id} " +
    "field_value*{field value}",
  parse,
  run: ({ db }, parsed, reply) => run(db, parsed, reply),
});
