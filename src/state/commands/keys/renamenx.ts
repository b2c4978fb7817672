/**
 * RENAMENX key newkey
 *
 * Reply: 1 if renamed, 0 if `newkey` exists.
 * https://redis.io/docs/latest/commands/renamenx/
 * @module
 */
import { defineCommand } from "../command.ts";
import { noSuchKey } from "../errors.ts";
import { preloadLinked, renameLinked } from "../timeseries/links.ts";

interface Parsed {
  readonly from: Buffer;
  readonly to: Buffer;
}

export const renamenx = defineCommand<Parsed>({
  name: "renamenx",
  code: 0x0104,
  arity: 3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 2, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "RW access delete", keys: { first: 1, last: 1, step: 1 } },
    { flags: "OW insert", keys: { first: 2, last: 2, step: 1 } },
  ],
  preload: {
    moves: "new-name",
    keys({ db }, { from, to }, needs) {
      preloadLinked(db, from, needs);
      needs.read(db, to);
    },
  },
  group: "generic",
  since: "1.0.0",
  summary: "Renames a key unless the new name is taken",
  complexity: "O(1)",
  arguments: "key@0 newkey@1",
  parse: (args) => ({ from: args.bytes(0), to: args.bytes(1) }),
  run({ db }, { from, to }, reply) {
    if (!db.exists(from)) throw noSuchKey();
    const free = !db.exists(to);
    if (free) {
      renameLinked(db, from, to);
      db.notify("g", "rename_from", from);
      db.notify("g", "rename_to", to);
    }
    reply.integer(free ? 1 : 0);
  },
});
