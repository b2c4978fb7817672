/**
 * JSON.MSET key path value [key path value ...]
 *
 * Reply: OK. Applies the updates in order, and changes nothing if one of them is invalid. As in
 * Redis, an update whose parent object does not exist is skipped.
 * https://redis.io/docs/latest/commands/json.mset/
 * @module
 */
import { canonicalText } from "../../json/canonical.ts";
import type { Database } from "../../keyspace/api.ts";
import { keptTextUnits } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { ByteNames } from "../distinct.ts";
import { wrongArity } from "../errors.ts";
import {
  type Change,
  paidPath,
  preloadTarget,
  store,
  type Target,
  valueUnits,
} from "./documents.ts";
import { hasDocument, memberNameOf, withValue } from "./setting.ts";

interface Update extends Target {
  readonly values: readonly [Buffer];
}

/** Returns the final text of each changed document, and the key of each update that applies. */
function plan(db: Database, updates: readonly Update[]): { changes: Change[]; updated: Buffer[] } {
  const { budget } = db;
  const names = new ByteNames();
  const changes = new Map<string, Change>();
  const updated: Buffer[] = [];
  for (const update of updates) {
    const { key } = update;
    budget.pay(keptTextUnits(key.length));
    const name = names.of(key);
    const path = paidPath(update.path, db);
    let text: Buffer | null = canonicalText(update.values[0], budget);
    const earlier = changes.get(name)?.text;
    if (path.steps.length === 0) hasDocument(db, key);
    else if (earlier === undefined) text = withValue(db.getJson(key), path, text, null, budget);
    // An earlier update may have removed what this path matched, which is not an error.
    else text = withValue(earlier, path, text, memberNameOf(path) === null ? "xx" : null, budget);
    if (text === null) continue;
    changes.set(name, { key, text });
    updated.push(key);
  }
  return { changes: [...changes.values()], updated };
}

export const mset = defineCommand<Update[]>({
  name: "json.mset",
  code: 0x0e02,
  arity: -4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 3 },
  group: "json",
  since: "2.6.0",
  summary: "Stores several JSON values atomically",
  complexity: "O(size of the document) per value",
  arguments: "triplet*{key@0 path json}",
  cost: {
    ranges: true,
    unitsMax: (updates) => updates.reduce((sum, update) => sum + valueUnits(update), 0),
  },
  preload: {
    keys(context, updates, needs) {
      for (const update of updates) preloadTarget(context, update, needs);
    },
  },
  parse(args) {
    if (args.count % 3 !== 0) throw wrongArity("json.mset");
    const updates: Update[] = [];
    for (let at = 0; at < args.count; at += 3)
      updates.push({ key: args.bytes(at), path: args.bytes(at + 1), values: [args.bytes(at + 2)] });
    return updates;
  },
  run({ db }, updates, reply) {
    const { changes, updated } = db.budget.reading(() => plan(db, updates));
    store(db, changes);
    for (const key of updated) db.notify("d", "json.mset", key);
    reply.ok();
  },
});
