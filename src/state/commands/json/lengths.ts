/**
 * JSON.STRLEN, JSON.ARRLEN and JSON.OBJLEN key [path]
 *
 * Reply: the number of bytes in each string, elements in each array, or members in each object.
 * https://redis.io/docs/latest/commands/json.arrlen/
 * @module
 */

import { countOf, type Range } from "../../json/text.ts";
import { stringLength } from "../../json/values.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { jsonPrice } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { find, noMatch, readsDocument, type Target, targetOf } from "./documents.ts";
import { type Inspector, inspect } from "./reading.ts";

const define = (name: string, summary: string, rules: Omit<Inspector, "write">) =>
  defineCommand<Target>({
    ...readsDocument,
    name,
    arity: -2,
    since: "1.0.0",
    summary,
    arguments: "key@0 path?",
    parse: (args) => targetOf(args, name),
    run({ db }, target, reply) {
      const measure = rules.kind === "string" ? bytesOf : childrenOf;
      const write = (text: Buffer, value: Range) => reply.integer(measure(text, value, db.budget));
      inspect(reply, find(db, target), { ...rules, write });
    },
  });

function bytesOf(text: Buffer, value: Range, budget: Budget): number {
  budget.pay((value.end - value.start) * jsonPrice.scannedByte);
  return stringLength(text, value);
}

function childrenOf(text: Buffer, value: Range, budget: Budget): number {
  return countOf(text, value.start, budget);
}

export const strlen = define("json.strlen", "Counts the bytes of JSON strings", { kind: "string" });

export const arrlen = define("json.arrlen", "Counts the elements of JSON arrays", {
  kind: "array",
  mismatch: "not an array",
});

export const objlen = define("json.objlen", "Counts the members of JSON objects", {
  kind: "object",
  missingKey: (path) => noMatch(path, "not an object"),
  allowsNoMatch: true,
});
