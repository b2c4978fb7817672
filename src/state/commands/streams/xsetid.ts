/**
 * XSETID key last-id [ENTRIESADDED entries-added] [MAXDELETEDID max-deleted-id]
 *
 * Replaces the state of a stream that XINFO STREAM shows. Reply: OK.
 * https://redis.io/docs/latest/commands/xsetid/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { isZero, zeroId } from "../../keyspace/streams/ids.ts";
import { forgetPendingRanges } from "../../keyspace/streams/pending-range.ts";
import { openStream } from "../../keyspace/streams/stream.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { noSuchKey, syntaxError } from "../errors.ts";
import { idAt } from "./ids.ts";

interface Parsed {
  readonly key: Buffer;
  readonly lastId: Buffer;
  /** -1 leaves it unchanged. */
  readonly entriesAdded: bigint;
  /** 0-0 leaves it unchanged. */
  readonly maxDeletedId: Buffer;
}

function parse(args: Args): Parsed {
  const lastId = idAt(args, 1);
  let entriesAdded = -1n;
  let maxDeletedId = zeroId;
  for (let at = 2; at < args.count; at += 2) {
    const hasValue = at + 1 < args.count;
    if (hasValue && args.is(at, "entriesadded")) {
      entriesAdded = args.int64(at + 1);
      if (entriesAdded < 0n) throw new CommandError("ERR entries_added must be positive");
    } else if (hasValue && args.is(at, "maxdeletedid")) {
      maxDeletedId = idAt(args, at + 1);
      if (lastId.compare(maxDeletedId) < 0)
        throw new CommandError(
          "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
        );
    } else throw syntaxError();
  }
  return { key: args.bytes(0), lastId, entriesAdded, maxDeletedId };
}

export const xsetid = defineCommand<Parsed>({
  name: "xsetid",
  code: 0x0a04,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "stream",
  since: "5.0.0",
  summary: "Overwrites the last id and the counters of a stream",
  complexity: "O(log N)",
  arguments:
    "key@0 last-id entries-added:integer=ENTRIESADDED^7.0.0? " +
    "max-deleted-id:string=MAXDELETEDID^7.0.0?",
  parse,
  run({ db }, { key, lastId, entriesAdded, maxDeletedId }, reply) {
    const stream = openStream(db.stream(key));
    if (stream === null) throw noSuchKey();
    const { header, length } = stream;
    if (lastId.compare(header.maxDeletedId) < 0)
      throw new CommandError(
        "ERR The ID specified in XSETID is smaller than current max_deleted_entry_id",
      );
    if (length > 0 && lastId.compare(stream.topId) < 0)
      throw new CommandError(
        "ERR The ID specified in XSETID is smaller than the target stream top item",
      );
    if (length > 0 && entriesAdded >= 0n && BigInt(length) > entriesAdded)
      throw new CommandError(
        "ERR The entries_added specified in XSETID is smaller than the target stream length",
      );
    // New entries may now get ids inside the ranges.
    if (db.has("stream-backlog-skipping")) forgetPendingRanges(stream);
    header.lastId = lastId;
    if (entriesAdded >= 0n) header.entriesAdded = entriesAdded;
    if (!isZero(maxDeletedId)) header.maxDeletedId = maxDeletedId;
    stream.save();
    reply.ok();
    db.notify("t", "xsetid", key);
  },
});
