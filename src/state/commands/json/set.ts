/**
 * JSON.SET key path value [NX | XX] [FPHA FP16 | BF16 | FP32 | FP64]
 *
 * Reply: OK, or nil if the condition fails or the parent of a new member does not exist. The key
 * keeps its expiry.
 * https://redis.io/docs/latest/commands/json.set/
 * @module
 */
import { canonicalText } from "../../json/canonical.ts";
import { type FloatFormat, floatFormats, withFloatArrays } from "../../json/floats.ts";
import type { Database } from "../../keyspace/api.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { syntaxError, wrongArity } from "../errors.ts";
import { editsDocument, paidPath, save, type Target, unsupportedFormat } from "./documents.ts";
import { type Condition, hasDocument, withValue } from "./setting.ts";

interface Parsed extends Target {
  readonly values: readonly [Buffer];
  readonly condition: Condition;
  readonly floats: FloatFormat | null;
}

function floatFormatAt(args: Args, at: number): FloatFormat {
  if (at === args.count) throw wrongArity("json.set");
  const found = Object.entries(floatFormats).find(([name]) => args.is(at, name));
  if (found === undefined) throw new CommandError("ERR invalid FPHA type");
  return found[1];
}

function parse(args: Args): Parsed {
  let condition: Condition = null;
  let floats: FloatFormat | null = null;
  for (let at = 3; at < args.count; at++) {
    if (condition === null && args.is(at, "nx")) condition = "nx";
    else if (condition === null && args.is(at, "xx")) condition = "xx";
    else if (floats === null && args.is(at, "fpha")) floats = floatFormatAt(args, ++at);
    else throw args.is(at, "format") ? unsupportedFormat() : syntaxError();
  }
  return { key: args.bytes(0), path: args.bytes(1), values: [args.bytes(2)], condition, floats };
}

/** Null if the command changes nothing. */
function newText(db: Database, parsed: Parsed): Buffer | null {
  const { key, condition, floats } = parsed;
  const { budget } = db;
  const path = paidPath(parsed.path, db);
  const given = canonicalText(parsed.values[0], budget);
  const value = floats === null ? given : withFloatArrays(given, floats, budget);
  if (path.steps.length > 0) return withValue(db.getJson(key), path, value, condition, budget);
  return condition === (hasDocument(db, key) ? "nx" : "xx") ? null : value;
}

export const set = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.set",
  code: 0x0e01,
  arity: -4,
  flags: ["write", "denyoom"],
  since: "1.0.0",
  summary: "Stores a JSON document, or a value inside one",
  arguments: "key@0 path json condition?{nx=|xx=} fpha=?{fp16=|bf16=|fp32=|fp64=}",
  parse,
  run({ db }, parsed, reply) {
    const text = db.budget.reading(() => newText(db, parsed));
    if (text === null) return reply.nil();
    save(db, parsed.key, text, "json.set");
    reply.ok();
  },
});
