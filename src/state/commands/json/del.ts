/**
 * JSON.DEL key [path], and its alias JSON.FORGET
 *
 * Reply: the number of deleted values, without those inside other deleted values. As in Redis 8,
 * the key is deleted with its root, or with the last member or element of its root.
 * https://redis.io/docs/latest/commands/json.del/
 * @module
 */
import { TextBuilder } from "../../json/builder.ts";
import { copyWithout, outermost } from "../../json/edits.ts";
import { select } from "../../json/select.ts";
import { wholeOf } from "../../json/text.ts";
import type { Database } from "../../keyspace/api.ts";
import { keyUnits } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import {
  editsDocument,
  paidPath,
  save,
  type Target,
  targetOf,
  writesUnlessQueried,
} from "./documents.ts";
import { hasDocument } from "./setting.ts";

/** `rest` is null if nothing remains of the document. */
function plan(db: Database, target: Target): { count: number; rest: Buffer | null } {
  const { budget } = db;
  const path = paidPath(target.path, db);
  if (path.steps.length === 0) return { count: Number(hasDocument(db, target.key)), rest: null };
  const text = db.getJson(target.key);
  const removed = text === null ? [] : outermost(select(text, path, budget), budget);
  if (text === null || removed.length === 0) return { count: 0, rest: null };
  const out = new TextBuilder(budget, text.length);
  copyWithout(out, text, wholeOf(text), removed);
  return { count: removed.length, rest: out.length > "{}".length ? out.finish() : null };
}

const define = (name: string, code: number, summary: string) =>
  defineCommand<Target>({
    ...editsDocument,
    name,
    code,
    arity: -2,
    flags: ["write"],
    ...writesUnlessQueried("delete"),
    since: "1.0.0",
    summary,
    arguments: "key@0 path?",
    parse: (args) => targetOf(args, name),
    run({ db }, target, reply) {
      const { key } = target;
      const { count, rest } = db.budget.reading(() => plan(db, target));
      if (rest !== null) save(db, key, rest, "json.del");
      else if (count > 0) {
        db.budget.need(keyUnits(key.length), 0);
        db.delete(key);
        db.notify("d", "json.del", key);
      }
      reply.integer(count);
    },
  });

export const del = define("json.del", 0x0e04, "Deletes a JSON document, or values inside one");
export const forget = define("json.forget", 0x0e05, "Does the same as JSON.DEL");
