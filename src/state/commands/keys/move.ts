/**
 * MOVE key db
 *
 * Reply: 1 if moved, including the expiry; 0 if the key is absent here or exists there.
 * https://redis.io/docs/latest/commands/move/
 * @module
 */
import { defineCommand } from "../command.ts";
import { databaseRange, sameObject } from "../errors.ts";
import { announce } from "../timeseries/links.ts";
import { databaseAt } from "./database.ts";

interface Parsed {
  readonly key: Buffer;
  readonly target: number;
}

export const move = defineCommand<Parsed>({
  name: "move",
  code: 0x010b,
  arity: 3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { changes: "copies" },
  group: "generic",
  since: "1.0.0",
  summary: "Transfers a key and its expiry to another database",
  complexity: "O(1)",
  arguments: "key@0 db:integer",
  parse: (args) => ({ key: args.bytes(0), target: databaseAt(args, 1) }),
  preload: {
    moves: "other-database",
    keys({ db, keyspace }, { key, target }, needs) {
      needs.read(db, key);
      if (target < keyspace.databaseCount) needs.read(keyspace.database(target), key);
    },
  },
  run({ db, keyspace }, { key, target }, reply) {
    if (target >= keyspace.databaseCount) throw databaseRange();
    if (target === db.number) throw sameObject();
    const into = keyspace.database(target);
    const moves = db.exists(key) && !into.exists(key);
    if (moves) {
      db.copy(key, into, key);
      db.delete(key);
      announce(into, key);
      db.notify("g", "move_from", key);
      into.notify("g", "move_to", key);
    }
    reply.integer(moves ? 1 : 0);
  },
});
