/**
 * COPY source destination [DB destination-db] [REPLACE]
 *
 * Reply: 1 if copied, including the expiry; 0 if the source is absent, or if the destination exists
 * and REPLACE is missing.
 * https://redis.io/docs/latest/commands/copy/
 * @module
 */
import { equalBytes } from "../../../base/bytes.ts";
import { accessesOfNew } from "../../keyspace/api.ts";
import { defineCommand } from "../command.ts";
import { countingHits } from "../counted.ts";
import { databaseRange, sameObject, syntaxError } from "../errors.ts";
import { detachCopy } from "../timeseries/links.ts";
import { databaseAt } from "./database.ts";

interface Parsed {
  readonly from: Buffer;
  readonly to: Buffer;
  /** -1 means the selected database. */
  readonly target: number;
  readonly replace: boolean;
  /** An unknown option follows DB. Redis reports a wrong database first. */
  readonly isInvalid?: true;
}

export const copy = defineCommand<Parsed>({
  name: "copy",
  code: 0x0105,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 2, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "RO access", keys: { first: 1, last: 1, step: 1 } },
    { flags: "OW update", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "generic",
  since: "6.2.0",
  summary: "Duplicates a value and its expiry under another key",
  complexity: "O(size of the value)",
  arguments: "source@0 destination@1 destination-db:integer=DB? replace=?",
  parse(args) {
    let target = -1;
    let replace = false;
    const from = args.bytes(0);
    const to = args.bytes(1);
    for (let at = 2; at < args.count; at++) {
      if (args.is(at, "replace")) replace = true;
      else if (args.is(at, "db") && at + 1 < args.count) target = databaseAt(args, ++at);
      else if (target < 0) throw syntaxError();
      else return { from, to, target, replace, isInvalid: true };
    }
    return { from, to, target, replace };
  },
  preload: {
    moves: "other-database",
    keys({ db, keyspace }, { from, to, target, replace }, needs) {
      needs.read(db, from);
      if (!replace && target < keyspace.databaseCount)
        needs.read(target < 0 ? db : keyspace.database(target), to);
    },
  },
  run({ db, keyspace }, { from, to, target, replace, isInvalid }, reply) {
    if (target >= keyspace.databaseCount) throw databaseRange();
    if (isInvalid) throw syntaxError();
    const into = target < 0 || target === db.number ? db : keyspace.database(target);
    if (into === db && equalBytes(from, to)) throw sameObject();
    const copied = countingHits(keyspace, () => db.exists(from)) && (replace || !into.exists(to));
    if (copied) {
      db.copy(from, into, to);
      detachCopy(into, to);
      into.setAccesses(to, accessesOfNew);
      into.notify("g", "copy_to", to);
    }
    reply.integer(copied ? 1 : 0);
  },
});
