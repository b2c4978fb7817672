/**
 * JSON.GET key [INDENT text] [NEWLINE text] [SPACE text] [path ...]
 *
 * Reply: JSON text, or nil for a missing key. A `$` path gives an array of its matches, and a
 * legacy path gives its first match. Several paths give an object with a member for each path, and
 * legacy paths then give arrays too, unless all paths are legacy paths.
 * https://redis.io/docs/latest/commands/json.get/
 * @module
 */

import { TextBuilder } from "../../json/builder.ts";
import { type Layout, writeLaidOut } from "../../json/layout.ts";
import { compilePath, type JsonPath } from "../../json/path.ts";
import { select } from "../../json/select.ts";
import {
  closeArray,
  closeObject,
  colon,
  comma,
  openArray,
  openObject,
  type Range,
} from "../../json/text.ts";
import { quoted } from "../../json/values.ts";
import type { Database } from "../../keyspace/api.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { DistinctBytes } from "../distinct.ts";
import { wrongArity } from "../errors.ts";
import { stringBytesMax } from "../limits.ts";
import { defaultPath, noMatch, paidPath, readsDocument, unsupportedFormat } from "./documents.ts";

interface Parsed {
  readonly key: Buffer;
  readonly paths: readonly Buffer[];
  readonly layout: Layout | null;
}

const none = Buffer.alloc(0);
const layoutOptions = ["indent", "newline", "space"] as const;

function parse(args: Args): Parsed {
  const paths: Buffer[] = [];
  let layout: Record<keyof Layout, Buffer> | null = null;
  for (let at = 1; at < args.count; at++) {
    const option = layoutOptions.find((name) => args.is(at, name));
    if (option !== undefined) {
      if (++at === args.count) throw wrongArity("json.get");
      layout ??= { indent: none, newline: none, space: none };
      layout[option] = args.bytes(at);
    } else if (args.is(at, "format") && at + 1 < args.count) throw unsupportedFormat();
    // NOESCAPE asks for what is now the only behavior: letters outside of ASCII are not escaped.
    else if (!args.is(at, "noescape")) paths.push(args.bytes(at));
  }
  return { key: args.bytes(0), paths: paths.length === 0 ? [defaultPath] : paths, layout };
}

/** A JSON array of values. @throws OverBudget; CommandError if it is too large. */
export function arrayOf(text: Buffer, values: readonly Range[], budget: Budget): Buffer {
  const bytes = values.reduce((sum, { start, end }) => sum + end - start + 1, 2);
  const out = new TextBuilder(budget, bytes, stringBytesMax);
  out.byte(openArray);
  for (const { start, end } of values) {
    if (out.length > 1) out.byte(comma);
    out.add(text, start, end);
  }
  out.byte(closeArray);
  return out.finish();
}

function resultOf(text: Buffer, path: JsonPath, isLegacy: boolean, budget: Budget): Buffer {
  const matches = select(text, path, budget);
  if (!isLegacy) return arrayOf(text, matches, budget);
  if (matches.length === 0) throw noMatch(path);
  return text.subarray(matches[0].start, matches[0].end);
}

/**
 * Hazard: a compiled path can be a hundred times as large as its text. So the paths are first only
 * validated, and each is compiled again when it is used.
 */
function objectOf(text: Buffer, names: readonly Buffer[], db: Database): Buffer {
  const { budget } = db;
  const isLegacy = names.filter((name) => !paidPath(name, db).isLegacy).length === 0;
  const seen = new DistinctBytes();
  const out = new TextBuilder(budget, 256, stringBytesMax);
  for (const [n, name] of names.entries()) {
    budget.pay(price.kept);
    if (!seen.add(name)) continue;
    out.byte(n === 0 ? openObject : comma);
    out.add(quoted(name));
    out.byte(colon);
    out.add(resultOf(text, compilePath(name, db), isLegacy, budget));
  }
  out.byte(closeObject);
  return out.finish();
}

export const get = defineCommand<Parsed>({
  ...readsDocument,
  name: "json.get",
  arity: -2,
  since: "1.0.0",
  summary: "Reads a JSON document, or values inside one",
  complexity: "O(size of the document) per path",
  arguments: "key@0 indent:string=? newline:string=? space:string=? path?*",
  parse,
  run({ db }, { key, paths, layout }, reply) {
    const { budget } = db;
    const only = paths.length === 1 ? paidPath(paths[0], db) : null;
    const text = db.getJson(key);
    if (text === null) return reply.nil();
    const result =
      only === null ? objectOf(text, paths, db) : resultOf(text, only, only.isLegacy, budget);
    budget.pay(result.length * price.copiedByte);
    if (layout === null) return reply.bulk(result);
    const out = new TextBuilder(budget, 2 * result.length, stringBytesMax);
    writeLaidOut(out, result, layout);
    reply.bulk(out.finish());
  },
});
