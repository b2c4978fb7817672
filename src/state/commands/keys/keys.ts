/**
 * KEYS pattern
 *
 * Reply: an array of all keys that match the glob pattern, in no particular order.
 * https://redis.io/docs/latest/commands/keys/
 * @module
 */
import type { KeyCatalog } from "../../keyspace/api.ts";
import type { MemberVisitor } from "../../keyspace/collections.ts";
import { Members, memberBytes } from "../../keyspace/members.ts";
import { type CommandContext, defineCommand } from "../command.ts";
import { matchesAll, paidMatch } from "../glob.ts";
import { listedPage } from "../scanning.ts";

const pageSize = 1024;

function eachKey(directory: KeyCatalog, database: number, visit: MemberVisitor): void {
  if (directory.eachInMemory?.(database, visit) === true) return;
  let cursor = 0n;
  do {
    const page = listedPage(directory, database, cursor, pageSize);
    for (const key of page.keys) visit(key, 0, key.length);
    cursor = page.cursor;
  } while (cursor !== 0n);
}

function matching({ db, keyspace, inner }: CommandContext, pattern: Buffer): Members {
  const { budget } = db;
  // The catalog charges for each name.
  const found = new Members(null);
  const every = matchesAll(pattern);
  const isLimited = inner !== undefined && (inner.isRead || db.has("bounded-names"));
  eachKey(keyspace.directory, db.number, (buffer, start, end) => {
    if (!every && !paidMatch(budget, pattern, buffer, start, end)) return;
    if (isLimited) budget.hold(memberBytes(end - start));
    found.add(buffer, start, end);
  });
  return found;
}

export const keys = defineCommand<Buffer>({
  name: "keys",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "nondeterministic_output_order"],
  group: "generic",
  since: "1.0.0",
  categories: ["keyspace", "dangerous"],
  summary: "Lists the keys whose names match a glob pattern",
  complexity: "O(keys of the database)",
  arguments: "pattern:pattern",
  parse: (args) => args.bytes(0),
  readKind: "matching-keys",
  run(context, pattern, reply) {
    const { length, bytes, starts, ends } = context.listed ?? matching(context, pattern);
    reply.array(length);
    for (let n = 0; n < length; n++) reply.bulkFrom(bytes, starts[n], ends[n]);
  },
});
