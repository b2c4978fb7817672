/**
 * The search commands of the sweep. Their grammar in the command table only says `query option…`,
 * so these lists name the clauses, options and steps, and make each of them long or repeat it.
 * @module
 */
import { float32 } from "../../../src/replica/search/testing/client.ts";
import { builtInFunctions } from "../../../src/state/search/expressions/functions.ts";
import { densePaths, type Line, shortNames } from "./data.ts";

export const many = 1000;
export const dimensions = 64;
const long = "a".repeat(500_000);

export const times = <Item>(length: number, make: (n: number) => Item): Item[] =>
  Array.from({ length }, (_, n) => make(n));
const repeated = (words: readonly string[], count = many): string[] =>
  times(count, () => words).flat();
const counted = (words: readonly string[]): string[] => [String(words.length), ...words];

/** Valid expressions of at most this length, with as many operators as possible. */
const denseExpressions = (bytes: number): string[] =>
  ["1*1+", `${"!".repeat(99)}1*`].map((part) => `${part.repeat((bytes - 1) / part.length)}1`);

const vector = float32(...times(dimensions, () => 1));
const parameters = ["params", "4", "q", vector, "long", long, "dialect", "2"];

const clauses = [
  ...["*", "common", "-common", "~common", "w1*", "*1", "*w*", "w'*1*2*'", "%%%commons%%%"],
  ...[
    '"common common"',
    "(common w1)=>{$slop: 9999; $inorder: true}",
    "(common common)=>{$slop: 9}",
  ],
  ...["$long", "$long*", "%$long%", `w'${"*a".repeat(100)}b'`, "@t:{common}", "@t:{*1*}"],
  ...["@t:{$long}", "@n:[-inf +inf]", "@g:[1 1 9999 km]", "ismissing(@t)"],
  "@v:[VECTOR_RANGE 1e9 $q]",
];

function queries(): string[] {
  const combined = (clause: string): string[] =>
    [" ", "|"].map((operator) => repeated([`(${clause})`], 200).join(operator));
  return [
    ...clauses.flatMap((clause) => [clause, ...combined(clause)]),
    ...[long, `${long}*`, `*${long}*`, `%%%${long}%%%`, `@t:{${long}}`],
    `"${repeated(["common"])}"`,
    `(${repeated(["common"]).join(" ")})=>{$slop: 9999}`,
    `@t:{${times(many, (n) => `*${n}`).join("|")}}`,
    ...[1, many].map((count) => `*=>[KNN ${count} @v $q AS d]`),
  ];
}

const everyRow = ["limit", "0", String(many)];
const aliased = (name: string): string[] =>
  counted(times(300, (n) => [name, "as", `a${n}`]).flat());

const searchOptions = [
  ...["w", "t", "n"].map((name) => ["sortby", name, "withsortkeys", ...everyRow]),
  ...["w", "$..*", "$..*..*"].map((name) => ["return", ...aliased(name), ...everyRow]),
  ...["tfidf", "bm25", "dismax"].map((name) => ["scorer", name, "withscores", "withpayloads"]),
  ["inkeys", ...counted(times(50 * many, (n) => `k:${n}`))],
  ["infields", ...counted(repeated(["w"]))],
  repeated(["filter", "n", "0", "9999"]),
  everyRow,
  ["highlight", ...everyRow],
  ["highlight", "return", ...aliased("w"), ...everyRow],
  ["highlight", "tags", long, long, "return", "1", "w"],
  ["summarize", "frags", "99999", "len", "99999", "return", ...aliased("w"), ...everyRow],
  ["summarize", "separator", long, "return", ...aliased("w")],
];

/** Texts that are costly to split into words, to fold, or to stem. */
export const foreignTexts = [
  ...["天气很好", "アイ", "อากาศ", "天a", "é，", "ıΐ", "\u0301\u0316"].map((part) =>
    part.repeat(3000),
  ),
  times(many, (n) => `${n}${"ларларα".repeat(4)}`).join(" "),
];

function* hybridLines(): Generator<Line> {
  const window = ["combine", "rrf", "2", "window", "999999"];
  const tails = [
    ["load", "*", "withcursor", "maxidle", "1"],
    everyRow,
    ["load", "*"],
    ["load", ...aliased("w")],
    ["sortby", "1", "@w"],
  ];
  for (const method of [
    ["knn", "2", "k", "999999"],
    ["range", "2", "radius", "1e9"],
    ["filter", "w1"],
  ])
    for (const tail of tails)
      yield [
        "ft.hybrid",
        "i",
        "search",
        "common",
        "vsim",
        "@v",
        "$q",
        ...method,
        ...window,
        ...tail,
        ...parameters,
      ];
}

const reducers = [
  ...["count_distinct", "tolist", "sum", "stddev"].map((name) => [name, "1", "@w"]),
  ["quantile", "2", "@n", "0.5"],
  ["random_sample", "2", "@w", "1000"],
  ["first_value", "3", "@w", "by", "@w"],
];

function steps(): string[][] {
  const applied = (expression: string): string[] => repeated(["apply", expression, "as", "x"], 300);
  const calls = [...builtInFunctions].flatMap(([name, { argumentsMin }]) =>
    ["@w", "$long", "@n"].map((value) => `${name}(${repeated([value], argumentsMin || 1)})`),
  );
  const reduced = (reducer: string[]): string[] =>
    times(300, (n) => ["reduce", ...reducer, "as", `r${n}`]).flat();
  return [
    ...[...calls, "@w == $long", "@w < @w", "@w + @w", "format('%s%s', @w, @w)"].map(applied),
    ...["timefmt(@n, $long)", "split(@w, $long, $long)", "contains(@w, 'aaaab')"].map(applied),
    ["apply", "@w", "as", "x", ...repeated(["apply", "format('%s%s', @x, @x)", "as", "x"], 40)],
    ...reducers.flatMap((reducer) => [
      ["groupby", "0", ...reduced(reducer)],
      ["groupby", "1", "@n", ...reduced(reducer)],
    ]),
    ["apply", "split(@w, ' ')", "as", "x", "groupby", "1", "@x"],
    ["groupby", ...counted(repeated(["@w"]))],
    ["groupby", "2", "@t", "@w"],
    ["sortby", ...counted(repeated(["@w"]))],
    repeated(["sortby", "1", "@w"], 300),
    repeated(["filter", "@w != @t"], 300),
    repeated(["load", "*"], 300),
    ["load", ...aliased("w")],
    ...denseExpressions(16_000).map(applied),
    ...densePaths(1024).map((path) => repeated(["load", ...aliased(path)], 15)),
    ["filter", repeated(["@n + 1"], 100).join(" && ")],
    ["load", "*", "sortby", "1", "@w", "withcursor", "count", "1"],
  ];
}

/** Reads of the index `i`, which has the fields of `search.ts`. */
export function* readLines(): Generator<Line> {
  for (const query of queries())
    for (const name of ["ft.search", "ft.explain"]) yield [name, "i", query, ...parameters];
  for (const query of [
    "*w*",
    "common w1*",
    repeated(["common"], 200).join("|"),
    "@t:{*1*|*2*|*3*}",
  ])
    for (const scorer of ["bm25", "dismax"]) yield ["ft.search", "i", query, "scorer", scorer];
  yield ["ft.search", "i", "@t:{$p} ".repeat(20), "params", "2", "p", "\\-".repeat(100_000)];
  yield ["ft.aggregate", "i", "*", "load", ...aliased("w"), "groupby", "1", "@w", "dialect", "3"];
  for (const options of searchOptions) yield ["ft.search", "i", "common", ...options];
  for (const step of steps()) yield ["ft.aggregate", "i", "*", ...step, ...parameters];
  yield* hybridLines();
  for (const text of foreignTexts) yield ["ft.search", "i", text, "language", "greek"];
  yield ["ft.search", "i", repeated(["*w*"], 20).join("|"), "highlight", "return", "1", "w"];
  yield* [["ft.info", "i"], ["ft.tagvals", "i", "t"], ["ft._list"], ["ft.aliaslist", "i"]];
}

const fields = (count: number, name: (n: number) => string): string[] =>
  times(count, (n) => [name(n), "as", `f${n}`, "text"]).flat();
const longPath = (n: number): string => `$${".a".repeat(100)}${n}`;
const longNames = (count: number): string[] =>
  counted(times(count, (n) => `${n}`.padEnd(200, "a")));

/** The catalog on which `writeLines` run: a large index, many small ones, and many aliases. */
export const fullCatalog = (): Line[] => [
  ["ft.create", "i", "on", "json", "schema", ...fields(800, longPath)],
  ...times(250, (n) => ["ft.create", `i${n}`, "schema", ...fields(100, String)]),
  ...times(many, (n) => ["ft.aliasadd", `${n}`.padEnd(1000, "a"), "i"]),
];

export const writeLines: readonly Line[] = [
  ["ft.create", "new", "on", "json", "schema", ...fields(800, longPath)],
  [
    "ft.create",
    "new",
    "prefix",
    ...longNames(256),
    "stopwords",
    ...longNames(900),
    "schema",
    "w",
    "text",
  ],
  ["ft.create", "new", "filter", repeated(["@n > 1"], 100).join("&&"), "schema", "n", "numeric"],
  ["ft.create", "new", "filter", long, "schema", "n", "numeric"],
  ["ft.alter", "i", "schema", "add", "$.b", "tag"],
  ["ft.aliasadd", "new", "i"],
  ["ft.aliasupdate", "new", "i"],
  ["ft.aliasdel", "1".padEnd(1000, "a")],
  ["ft.dropindex", "i"],
];

const tinyVector = "vector flat 6 type int8 dim 1 distance_metric l2".split(" ");
const oneField = ["schema", "w", "text"];

/** The document that the indexes of `largeDefinitions` cover. */
export const indexedData = (): Line[] => [["hset", shortNames.key, "w", "x"]];

/** Definitions in which one part is about as large as the limits on their text allow. */
export const largeDefinitions: readonly (readonly string[])[] = [
  ...[250_000, 16_000].flatMap(denseExpressions).map((filter) => ["filter", filter, ...oneField]),
  ...densePaths(1024).map((path) => ["on", "json", "schema", ...fields(50, () => path)]),
  [
    "language",
    "greek",
    "stopwords",
    ...counted(times(400, (n) => `${n}${"ıΐ".repeat(100)}`)),
    ...oneField,
  ],
  ["stopwords", ...counted(times(4096, String)), ...oneField],
  ["prefix", ...longNames(256), ...oneField],
  ["schema", ...fields(1024, () => "w")],
  ["schema", ...times(1024, (n) => ["w", "as", `v${n}`, ...tinyVector]).flat()],
];
