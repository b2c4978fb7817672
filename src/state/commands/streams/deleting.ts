/**
 * Code shared by XDELEX and XACKDEL:
 *
 *     [KEEPREF | DELREF | ACKED] IDS numids id [id ...]
 *
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Group } from "../../keyspace/streams/groups.ts";
import {
  type ReferenceRule,
  References,
  referenceRules,
} from "../../keyspace/streams/references.ts";
import type { Stream } from "../../keyspace/streams/stream.ts";
import type { Args } from "../args.ts";
import { clausesFor, OptionReader } from "../clauses.ts";
import { idsFrom } from "./ids.ts";

interface DeleteCall {
  /** Redis checks the ids only if the key and the group exist. */
  readonly args: Args;
  idsAt: number;
  count: number;
  rule: ReferenceRule;
}

/** The replies for one id. */
const outcome = { absent: -1, deleted: 1, referenced: 2 } as const;

const reader = new OptionReader<DeleteCall>({
  ...clausesFor<ReferenceRule, DeleteCall>(referenceRules, (rule) => ({
    group: "rule",
    store: (call) => (call.rule = rule),
  })),
  ids: {
    repeats: true,
    hasOperand: true,
    store(call, at, args) {
      call.idsAt = at + 1;
      call.count = args.integer(at, "ERR Number of IDs must be a positive integer", 1, 2 ** 63);
      if (call.count > args.count - call.idsAt)
        throw new CommandError("ERR The `numids` parameter must match the number of arguments");
    },
    end: ({ idsAt, count }) => idsAt + count,
  },
});

/**
 * Reads the options from index `first` on. Of several lists of ids, the last one counts.
 * @throws CommandError
 */
export function parseDeletion(args: Args, first: number): DeleteCall {
  const call = reader.read(args, first, { args, idsAt: 0, count: 0, rule: "keepref" });
  if (call.count === 0) throw new CommandError("ERR IDS option is required");
  return call;
}

/** The reply if the key or the group is absent. */
export function writeAbsent({ count }: DeleteCall, reply: Reply): void {
  reply.array(count);
  for (let n = 0; n < count; n++) reply.integer(outcome.absent);
}

/**
 * Deletes entries, and writes the outcome for each.
 * @param group - Only its pending entries are deleted, after it has acknowledged them.
 * @throws CommandError before any change.
 */
export function deleteEntries(
  db: Database,
  stream: Stream,
  group: Group | null,
  { args, idsAt, count, rule }: DeleteCall,
  reply: Reply,
): void {
  const ids = idsFrom(args, idsAt, count);
  const references = db.budget.reading(() => new References(stream, rule));
  db.budget.need(count * references.units, 0);
  group?.requireRangeBudget(db.budget, count);
  const { length } = stream;
  const remove = (id: Buffer): number => {
    if (group?.acknowledge(id) === false) return outcome.absent;
    if (references.keeps(id)) return outcome.referenced;
    references.drop(id);
    return stream.delete(id) || group !== null ? outcome.deleted : outcome.absent;
  };
  reply.array(count);
  for (const id of ids) reply.integer(remove(id));
  if (stream.length === length) return;
  stream.save();
  db.notify("t", "xdel", args.bytes(0));
}
