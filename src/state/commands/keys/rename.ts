/**
 * RENAME key newkey
 *
 * Reply: OK. Moves value and expiry to `newkey` and replaces its value.
 * https://redis.io/docs/latest/commands/rename/
 * @module
 */
import { equalBytes } from "../../../base/bytes.ts";
import { defineCommand } from "../command.ts";
import { noSuchKey } from "../errors.ts";
import { preloadLinked, renameLinked } from "../timeseries/links.ts";

interface Parsed {
  readonly from: Buffer;
  readonly to: Buffer;
}

export const rename = defineCommand<Parsed>({
  name: "rename",
  code: 0x0103,
  arity: 3,
  flags: ["write"],
  keys: { first: 1, last: 2, step: 1 },
  cost: { changes: "copies" },
  keySpecs: [
    { flags: "RW access delete", keys: { first: 1, last: 1, step: 1 } },
    { flags: "OW update", keys: { first: 2, last: 2, step: 1 } },
  ],
  group: "generic",
  since: "1.0.0",
  summary: "Renames a key, and replaces any key with the new name",
  complexity: "O(1)",
  arguments: "key@0 newkey@1",
  parse: (args) => ({ from: args.bytes(0), to: args.bytes(1) }),
  preload: {
    moves: "new-name",
    keys({ db }, { from }, needs) {
      preloadLinked(db, from, needs);
    },
  },
  run({ db }, { from, to }, reply) {
    const isSame = equalBytes(from, to);
    if (!(isSame ? db.exists(from) : renameLinked(db, from, to))) throw noSuchKey();
    if (!isSame) {
      db.notify("g", "rename_from", from);
      db.notify("g", "rename_to", to);
    }
    reply.ok();
  },
});
