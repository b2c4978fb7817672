// Goal: HIGHLIGHT and SUMMARIZE mark what the query has matched, and leave other values alone.
// Method: small documents on a node in memory.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { fieldsOf, type Plain } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

async function openWith(...lines: string[]) {
  const { client } = await openSearchNode();
  await client.setUp(...lines);
  const first = async (rest: string) =>
    fieldsOf(((await client.send(`FT.SEARCH i ${rest} DIALECT 2`)) as Plain[])[2]);
  return { client, first };
}

test("highlighting: stems, patterns and unspaced words are marked in TEXT fields", async () => {
  const { client, first } = await openWith(
    "FT.CREATE i SCHEMA t AS title TEXT b TEXT g TAG",
    'HSET k t "Running shoes, red" b "run 的天气很" g run',
  );
  expect(await first('"run sho* -(red blue)" HIGHLIGHT')).toMatchObject({
    t: "<b>Running</b> <b>shoes</b>, red",
    g: "run",
  });
  const chosen = await first("run HIGHLIGHT FIELDS 1 title TAGS [ ] RETURN 4 title AS x b");
  expect(chosen).toEqual({ x: "[Running] shoes, red", b: expect.stringMatching(/^run /) });
  expect((await first("天气 HIGHLIGHT TAGS [ ]")).b).toBe(
    Buffer.from("run 的[天气]很").toString("latin1"),
  );
  expect(await client.send("FT.SEARCH i run HIGHLIGHT FIELDS 1 x")).toContain("not in schema");
});

test("highlighting: a summary has the best fragments in the order of the text", async () => {
  const gap = "x ".repeat(12);
  const { first } = await openWith(
    "FT.CREATE i SCHEMA t TEXT u TEXT",
    `HSET k t "${gap}big cat ran ${gap}cat ${gap}old dog,  cat sat ${gap}" u "${gap.repeat(9)}"`,
  );
  expect(await first('"cat dog" SUMMARIZE FRAGS 2 LEN 2 SEPARATOR | HIGHLIGHT TAGS [ ]')).toEqual({
    t: "big [cat] ran|old [dog], [cat]|",
    u: "x x x x",
  });
});

test("highlighting: a summary counts words, and keeps both ends of a short text", async () => {
  const { client, first } = await openWith("FT.CREATE i SCHEMA t TEXT");
  for (const [text, options, summary] of [
    ["(One cat sleeps.)", "", "(One cat sleeps.)|"],
    ["вот удивительный cat разговаривает тут", "LEN 2", "удивительный cat разговаривает|"],
    ["cat ".repeat(100), "FRAGS 2 LEN 1", "cat cat|cat cat|"],
    ["w x y z cat", "LEN 2", "y z cat|"],
  ]) {
    await client.setUp(["HSET", "k", "t", text]);
    const { t } = await first(`cat SUMMARIZE ${options} SEPARATOR |`);
    expect(Buffer.from(t as string, "latin1").toString()).toBe(summary);
  }
});

test("highlighting: JSON values are marked, but JSON text is never altered", async () => {
  const { client, first } = await openWith(
    "FT.CREATE i ON JSON SCHEMA $.t AS t TEXT",
    `JSON.SET k $ '{"t":"a cat"}'`,
  );
  expect(await first("cat HIGHLIGHT RETURN 2 t $")).toEqual({
    t: "a <b>cat</b>",
    $: '{"t":"a cat"}',
  });
  expect(await client.send("FT.SEARCH i cat HIGHLIGHT")).toContain("RETURN");
});

test("highlighting: long tags cannot multiply a document beyond the limits", async () => {
  const { client } = await openWith("FT.CREATE i SCHEMA t TEXT", `HSET k t ${"x,".repeat(2000)}`);
  const tag = "-".repeat(1 << 20);
  expect(await client.send("FT.SEARCH i x HIGHLIGHT TAGS", tag, tag)).toContain("SEARCH_TIMED_OUT");
});
