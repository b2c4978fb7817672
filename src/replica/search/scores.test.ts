// Goal: each scorer counts the terms that Redis counts, with Redis's formula.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { fieldsOf, type Plain } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

/** The documents have the lengths 6, 3, 2 and 1. */
async function openScores() {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i SCHEMA t TEXT WEIGHT 2.5 u TEXT g TAG n NUMERIC",
    "HSET a t red u 'red x y pear' g one,two,one n 1",
    "HSET b u 'pear red jumping' g two",
    "HSET c u 'jumps peach'",
    "HSET d u jump",
  );
  return async (query: string, expected: Record<string, number>, scorer = "BM25STD") => {
    const line = `FT.SEARCH i '${query}' NOCONTENT WITHSCORES DIALECT 2 SCORER ${scorer}`;
    const scores = fieldsOf(((await client.send(line)) as Plain[]).slice(1));
    const near = Object.entries(expected).map(([key, score]) => [key, expect.closeTo(score, 5)]);
    expect.soft(scores, line).toEqual(Object.fromEntries(near));
  };
}

const rarity = (documents: number): number => Math.log(5 / (documents + 0.5));
const inLength = (length: number, frequency = 1): number =>
  (frequency * 2.2) / (frequency + 0.3 + 0.3 * length);

test("scores: a word, its inflections and its stem count separately", async () => {
  const check = await openScores();
  const b = (rarity(1) + rarity(2)) * inLength(3);
  await check("jumping", { b, c: rarity(2) * inLength(2), d: rarity(1) * inLength(1) });
  await check("pea*", {
    a: rarity(2) * inLength(6),
    b: rarity(2) * inLength(3),
    c: rarity(1) * inLength(2),
  });
  await check("@t:red", { a: rarity(2) * inLength(6, 3) });
});

test("scores: tags and the wildcard contribute, and ranges only with older scorers", async () => {
  const check = await openScores();
  await check("@g:{one|two}", {
    a: (rarity(1) + rarity(2)) * inLength(6),
    b: rarity(2) * inLength(3),
  });
  await check("*", { a: inLength(6), b: inLength(3), c: inLength(2), d: inLength(1) });
  await check("@n:[1 1]", { a: 0 });
  await check("*", { a: 0 }, "BM25STD FILTER n 1 1");
  await check("@n:[1 1]", { a: 1 / 3 }, "TFIDF");
  await check("@g:{one|two} (red|pear)", { a: 4, b: 2 }, "DISMAX");
  const c = Math.tanh((rarity(1) * inLength(2)) / 9);
  await check("peach", { c }, "BM25STD.TANH BM25STD_TANH_FACTOR 9");
});

test("scores: TFIDF and BM25 are divided by the distance between the words", async () => {
  const check = await openScores();
  await check("red pear", { a: 4 / 3 / 3, b: 2 }, "TFIDF");
  await check("red|pear", { a: 4 / 6 / 3, b: 2 / 3 }, "TFIDF.DOCNORM");
  await check("red pear", { a: (3 / 5.4 + 1 / 3.4) / 3, b: 2 / 3.4 }, "BM25");
});

test("scores: a common tag scores the same for one result as for many", async () => {
  const { client } = await openSearchNode();
  const writes = Array.from({ length: 100 }, (_, n) => `HSET ${n} g x t word`);
  await client.setUp("FT.CREATE i SCHEMA g TAG t TEXT", ...writes);
  for (const option of ["LIMIT 0 1", "INKEYS 1 0"]) {
    const reply = await client.send(`FT.SEARCH i @g:{x} NOCONTENT WITHSCORES ${option}`);
    expect((reply as Plain[])[2]).toBeCloseTo(Math.log(101 / 100.5), 6);
  }
});
