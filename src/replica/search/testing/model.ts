/**
 * Random documents and queries, with a plain evaluation that shares no code with the index. The
 * same data is stored as hashes under `h:` and as JSON under `j:`.
 * @module
 */
import { stem } from "porter2";
import { chooser } from "../../../platform/testing/chooser.ts";
import { fieldsOf, float32, type SearchClient, type Word } from "./client.ts";

export const schemas = [
  `FT.CREATE h PREFIX 1 h: SCHEMA title TEXT WEIGHT 2 body TEXT NOSTEM tags TAG INDEXMISSING
    n NUMERIC place GEO v VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2`,
  `FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.title AS title TEXT WEIGHT 2 $.body AS body TEXT NOSTEM
    $.tags[*] AS tags TAG INDEXMISSING $.n AS n NUMERIC $.place AS place GEO
    $.v AS v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2`,
].map((line) => line.replace(/\s+/g, " "));

interface Document {
  title?: string;
  body?: string;
  tags?: string[];
  /** A string makes the document fail to be indexed. */
  n?: number | string;
  place?: string;
  v?: number[];
}

interface RandomQuery {
  readonly text: string;
  matches(document: Document): boolean;
}

const words = "run runs Running dog dogs cat cot the big bigger über".split(" ");
const tags = ["red", "Red", "dark red", "a-b", "blue", "black"];
/** The points lie on the equator, where a degree is 111.2 km. */
const kilometresPerDegree = 111.226;

const termsOf = (text = ""): string[] =>
  text
    .toLowerCase()
    .split(/[ ,]+/)
    .filter((word) => word !== "" && word !== "the");

export class RandomData {
  readonly random: () => number;

  constructor(seed: number) {
    this.random = chooser(seed);
  }

  below(bound: number): number {
    return Math.floor(this.random() * bound);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)];
  }

  private some<T>(items: readonly T[], countMax: number): T[] {
    return Array.from({ length: 1 + this.below(countMax) }, () => this.pick(items));
  }

  document(): Document {
    const all: Document = {
      title: this.some(words, 4).join(" "),
      // A long value moves a hash into pages.
      body: this.some(words, this.pick([6, 6, 200])).join(", "),
      tags: this.some(tags, 3),
      n: this.below(12) === 0 ? "none" : this.below(10) - 3,
      place: `${this.below(8)},0`,
      v: [this.below(6), this.below(6)],
    };
    return Object.fromEntries(Object.entries(all).filter((_, n) => n === 0 || this.below(5) > 0));
  }

  /** The command that stores a new document, or adds its fields to an existing hash. */
  write(key: string): Word[] {
    const document = this.document();
    if (!key.startsWith("h")) return ["JSON.SET", key, "$", JSON.stringify(document)];
    const encode = ([name, value]: [string, unknown]): Word[] => [
      name,
      name === "v" ? float32(...(value as number[])) : String(value),
    ];
    return ["HSET", key, ...Object.entries(document).flatMap(encode)];
  }

  query(depth = 3): RandomQuery {
    if (depth === 0 || this.below(3) === 0)
      return this.below(2) ? this.textClause() : this.valueClause();
    const one = this.query(depth - 1);
    const other = this.query(depth - 1);
    return this.pick<RandomQuery>([
      { text: `(${one.text} ${other.text})`, matches: (d) => one.matches(d) && other.matches(d) },
      { text: `(${one.text}|${other.text})`, matches: (d) => one.matches(d) || other.matches(d) },
      { text: `(${one.text} ~${other.text})`, matches: one.matches },
      { text: `(-${one.text})`, matches: (d) => !one.matches(d) },
    ]);
  }

  private textClause(): RandomQuery {
    const [word, next] = [0, 1].map(() => termsOf(this.pick(words))[0] ?? "dog");
    const start = word.slice(0, 2);
    const end = word.slice(-2);
    const inTitle = (d: Document): boolean => termsOf(d.title).some((t) => stem(t) === stem(word));
    const inAny = (test: (term: string) => boolean) => (d: Document) =>
      [...termsOf(d.title), ...termsOf(d.body)].some(test);
    const follows = (text: string | undefined, slop: number): boolean =>
      termsOf(text).some(
        (t, n, all) => t === word && all.slice(n + 1, n + 2 + slop).includes(next),
      );
    return this.pick<RandomQuery>([
      { text: word, matches: (d) => inTitle(d) || termsOf(d.body).includes(word) },
      { text: `@title:${word}`, matches: inTitle },
      { text: `"${word} ${next}"`, matches: (d) => follows(`${d.title ?? ""} ${d.body ?? ""}`, 0) },
      {
        text: `(@body:(${word} ${next})=>{$slop: 1; $inorder: true})`,
        matches: (d) => follows(d.body, 1),
      },
      { text: `${start}*`, matches: inAny((term) => term.startsWith(start)) },
      { text: `*${end}`, matches: inAny((term) => term.endsWith(end)) },
      { text: "%cut%", matches: inAny((term) => /^c.t$/.test(term)) },
      { text: "w'?*g*r'", matches: inAny((term) => /^.+g.*r$/.test(term)) },
    ]);
  }

  private valueClause(): RandomQuery {
    const wanted = this.some(tags, 2);
    const low = this.below(10) - 4;
    const high = low + this.below(5);
    const hasTag = (test: (tag: string) => boolean) => (d: Document) =>
      (d.tags ?? []).some((tag) => test(tag.toLowerCase()));
    const kilometres = (d: Document): number =>
      Math.abs(Number.parseInt(`${d.place}`, 10) - high) * kilometresPerDegree;
    return this.pick<RandomQuery>([
      {
        text: `@tags:{${wanted.join(" | ").replaceAll("-", "\\-")}}`,
        matches: hasTag((tag) => wanted.some((each) => each.toLowerCase() === tag)),
      },
      { text: "@tags:{bl*}", matches: hasTag((tag) => tag.startsWith("bl")) },
      { text: "ismissing(@tags)", matches: (d) => d.tags === undefined },
      { text: `@n:[(${low} ${high}]`, matches: (d) => Number(d.n) > low && Number(d.n) <= high },
      { text: `@n!=${low}`, matches: (d) => d.n !== low },
      { text: `@place:[${high} 0 250 km]`, matches: (d) => kilometres(d) <= 250 },
      {
        text: `@v:[VECTOR_RANGE ${high + 4} $q]`,
        matches: ({ v }) => v !== undefined && (v[0] - 2) ** 2 + (v[1] - 3) ** 2 <= high + 4,
      },
    ]);
  }
}

/** The parameter that the random queries use. */
export const queryVector: Word[] = ["PARAMS", 2, "q", float32(2, 3)];

function documentOfHash(hash: Record<string, unknown>): Document {
  const text = (name: string): string => Buffer.from(String(hash[name]), "latin1").toString();
  const blob = Buffer.from(String(hash.v), "latin1");
  const all: Required<Document> = {
    title: text("title"),
    body: text("body"),
    tags: text("tags").split(","),
    n: text("n") === "none" ? "none" : Number(text("n")),
    place: text("place"),
    v: [0, 4].map((at) => blob.readFloatLE(at)),
  };
  return Object.fromEntries(Object.entries(all).filter(([name]) => name in hash));
}

/** Reads the documents that an index must contain, with ordinary commands. */
export async function readDocuments(client: SearchClient, index: string) {
  const documents = new Map<string, Document>();
  for (const key of (await client.send("KEYS", `${index}:*`)) as string[]) {
    const type = await client.send("TYPE", key);
    if (type !== (index === "h" ? "hash" : "ReJSON-RL")) continue;
    const stored = await client.send(index === "h" ? "HGETALL" : "JSON.GET", key);
    const document: Document =
      index === "h"
        ? documentOfHash(fieldsOf(stored))
        : JSON.parse(Buffer.from(String(stored), "latin1").toString());
    if (String(stored) !== "" && document.n !== "none") documents.set(key, document);
  }
  return documents;
}
