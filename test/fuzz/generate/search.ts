/**
 * Search commands with their documents, queries and expressions. Most are valid, so that they reach
 * the indexes, and the others are mutated or extreme.
 * @module
 */

import { queryVector, RandomData, schemas } from "../../../src/replica/search/testing/model.ts";
import { builtInFunctions } from "../../../src/state/search/expressions/functions.ts";
import { distanceMetrics, vectorTypes } from "../../../src/state/search/schema/definition.ts";
import { languages } from "../../../src/state/search/text/languages.ts";
import type { Choices } from "../../differential/random.ts";
import { type Command, lastCursor } from "../steps.ts";
import { JsonInputs } from "./json.ts";
import { double, integer, longText, mutate, textOf } from "./values.ts";

const asText = (word: string | number | Buffer): string =>
  textOf(Buffer.isBuffer(word) ? word : Buffer.from(String(word)));

const properties = ["@title", "@body", "@tags", "@n", "@place", "@v", "@__key", "@d", "@x"];
const operators = "+ - * / % ^ == != < >= && ||".split(" ");
const reducers = "count_distinct sum min avg stddev tolist first_value".split(" ");
const repeatedClauses = [
  "(",
  "-",
  "a|",
  "*a*b* ",
  "%%%abcd%%% ",
  "@n:[1 2] ",
  "~",
  "$q ",
  "'",
  "\\",
];

export class SearchInputs {
  private readonly c: Choices;
  private readonly data: RandomData;
  private readonly json: JsonInputs;

  constructor(choices: Choices) {
    this.c = choices;
    this.data = new RandomData(choices.below(2 ** 30));
    this.json = new JsonInputs(choices);
  }

  command(): Command {
    const { c } = this;
    const index = c.of(["h", "j", "alias"]);
    const create = (): Command => c.of(schemas).split(" ");
    const write = (): Command => this.data.write(`${c.of(["h", "j"])}:${c.below(20)}`).map(asText);
    const valid = c.of<() => Command>([
      create,
      write,
      write,
      write,
      () => [
        c.of(["ft.search", "ft.search", "ft.search", "ft.explain", "ft.explaincli"]),
        index,
        ...this.query(),
        ...this.options(),
      ],
      () => [
        "ft.aggregate",
        index,
        ...this.query(),
        ...c.list(c.below(5), () => this.step()).flat(),
      ],
      () => this.maintenance(index),
      () => this.cursor(index),
      () => this.unusual(),
    ])();
    if (!c.once(6)) return valid;
    const word = c.of([integer, double, longText])(c);
    const at = 1 + c.below(valid.length);
    return valid.toSpliced(at, c.below(2), ...(c.once(2) ? [] : [word]));
  }

  private maintenance(index: string): Command {
    const { c } = this;
    return c.of([
      [
        "ft.hybrid",
        index,
        "search",
        this.query()[0],
        "vsim",
        "@v",
        "$q",
        ...c.of([[], ["knn", "2", "k", integer(c)], ["range", "2", "radius", double(c)]]),
        ...["combine", c.of(["rrf", "linear"]), "2", "window", integer(c)],
        ...this.step(),
        ...queryVector.map(asText),
      ],
      ["ft.info", index],
      ["ft.tagvals", index, "tags"],
      ["ft._list"],
      [c.of(["ft.aliasupdate", "ft.aliasadd"]), "alias", index],
      c.of([
        ["ft.aliasdel", "alias"],
        ["ft.aliaslist", index],
      ]),
      [
        "ft.config",
        ...c.of([
          ["get", "*"],
          ["set", "default_dialect", `${c.below(5)}`],
        ]),
      ],
      ["ft.alter", index, "schema", "add", `$..x${c.below(9)}`, c.of(["tag", "text", "geo"])],
      ["ft.create", "alias", "filter", this.expression(2), "schema", "n", "numeric"],
      ["ft.dropindex", index, ...c.of([[], ["dd"]])],
      ["pexpire", `h:${c.below(20)}`, `${c.below(50)}`],
    ]);
  }

  private cursor(index: string): Command {
    const { c } = this;
    return c.of([
      ["ft.aggregate", index, "*", ...this.step(), "withcursor", "count", "1"],
      ["ft.cursor", "read", index, lastCursor],
      ["ft.cursor", "read", index, lastCursor, "count", integer(c)],
      ["ft.cursor", "del", index, lastCursor],
    ]);
  }

  /** An index with a random schema over random JSON, whose values rarely fit their fields. */
  private unusual(): Command {
    const { c, json } = this;
    const names = properties.slice(0, 6).map((name) => name.slice(1));
    const fields = (): string[] =>
      names.flatMap((name) => [json.path(), "as", name, ...this.type()]);
    const source = ["on", "json", "prefix", "1", "{t}j"];
    const option = (): string[] =>
      c.of([
        [],
        ["filter", this.expression(2)],
        [c.of(["score_field", "payload_field"]), json.path()],
      ]);
    return c.of<() => Command>([
      () => ["ft.create", "any", ...source, ...option(), "schema", ...fields()],
      () => ["json.set", json.key(), "$", json.text()],
      () => json.command(),
      () => ["ft.search", "any", ...this.query(), "return", "1", json.path()],
      () => ["ft.search", "any", "*", ...this.options()],
      () => ["ft.aggregate", "any", "*", "load", "3", json.path(), "as", "x", ...this.step()],
      () => (c.once(2) ? ["ft.dropindex", "any"] : ["ft.info", "any"]),
    ])();
  }

  private type(): string[] {
    const { c } = this;
    const vector = [
      "type",
      c.of(vectorTypes),
      "dim",
      "2",
      "distance_metric",
      c.of(distanceMetrics),
    ];
    if (c.once(5)) return ["vector", c.of(["flat", "hnsw", "svs-vamana"]), "6", ...vector];
    const flags = c.of([[], ["sortable"], ["indexmissing"], ["sortable", "unf", "noindex"]]);
    return [c.of(["text", "tag", "numeric", "geo"]), ...flags];
  }

  /** Returns `valid` most of the time. */
  private hostile(valid: string, part: string): string {
    const { c } = this;
    if (!c.once(3)) return valid;
    return c.once(3) ? part.repeat(c.of([200, 300, 50_000])) + valid : mutate(c, valid);
  }

  private query(): string[] {
    const { c } = this;
    const knn = c.once(4) ? `=>[KNN ${c.of(["3", integer(c)])} @v $q AS d]` : "";
    const text = this.hostile(asText(this.data.query().text + knn), c.of(repeatedClauses));
    return [text, ...queryVector.map(asText), "dialect", c.of(["1", "2", "2", "3"])];
  }

  private options(): string[] {
    const { c } = this;
    const option = (): string[] =>
      c.of([
        ["sortby", c.of(properties), c.of(["asc", "desc"])],
        ["limit", c.of(["0", integer(c)]), integer(c)],
        ["return", "2", c.of(properties), c.of(["$..*", "$.tags[*]", "$["])],
        ["scorer", c.of(["tfidf", "dismax", "bm25std.norm"]), "withscores"],
        ["highlight", "language", c.of(languages)],
        ["summarize", "frags", integer(c), "len", integer(c)],
        ["slop", integer(c), "inorder"],
        ["filter", "n", double(c), double(c)],
        [c.of(["nocontent", "withsortkeys", "withpayloads", "verbatim"])],
      ]);
    return c.list(c.below(3), option).flat();
  }

  private expression(depth: number): string {
    const { c } = this;
    const inner = (): string => this.expression(depth - 1);
    if (depth === 0 || c.once(4))
      return c.of([c.of(properties), double(c), "'%s%s'", '"%F %c"', "null"]);
    if (c.once(2)) return `(${inner()} ${c.of(operators)} ${inner()})`;
    const [name, { argumentsMin }] = c.of([...builtInFunctions]);
    return `${name}(${c.list(argumentsMin + c.below(2), inner)})`;
  }

  private step(): string[] {
    const { c } = this;
    const expression = this.hostile(this.expression(3), c.of(["(", "!", "1+", "upper("]));
    const reduce = c.of([
      [c.of(reducers), "1", c.of(properties)],
      [c.of(["quantile", "random_sample"]), "2", c.of(properties), double(c)],
    ]);
    return c.of([
      ["apply", expression, "as", "x"],
      ["filter", expression],
      ["groupby", "1", c.of(properties), "reduce", ...reduce, "as", "x"],
      ["sortby", "2", c.of(properties), "desc", "max", integer(c)],
      ["limit", integer(c), integer(c)],
      ["load", "*", "addscores"],
      ["withcursor", "count", "1"],
    ]);
  }
}
