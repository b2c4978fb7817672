// Goal: words are found in other languages and scripts, whatever the history of the index.
// Method: small documents on a node in memory.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { fieldsOf } from "./testing/client.ts";
import { openSearchNode } from "./testing/rig.ts";

test("languages: an index finds the other forms of a word in its language", async () => {
  const { client } = await openSearchNode();
  const forms = {
    german: ["Häuser", "haus"],
    french: ["chevaux", "cheval"],
    russian: ["КНИГАМИ", "книга"],
    greek: ["δρόμος", "ΔΡΟΜΟΙ"],
    turkish: ["IŞIK", "ışıklar"],
    hindi: ["लड़कों", "लड़का"],
  };
  for (const [language, [stored, sought]] of Object.entries(forms)) {
    await client.setUp(
      `FT.CREATE ${language} LANGUAGE ${language} SCHEMA t TEXT`,
      `HSET k t ${stored}`,
    );
    expect(await client.keys(language, sought), language).toEqual(["k"]);
    expect(await client.keys(language, sought, "VERBATIM"), language).toEqual([]);
    expect(await client.keys(language, stored, "LANGUAGE", "finnish")).toEqual(["k"]);
    expect(fieldsOf((await client.info(language)).index_definition).default_language).toBe(
      language,
    );
  }
});

test("languages: a stem lasts as long as a document in its language has the word", async () => {
  const { client } = await openSearchNode();
  await client.setUp(
    "FT.CREATE i LANGUAGE_FIELD lang SCHEMA t TEXT",
    ...["HSET a t kinder lang German", "HSET b t kinder lang german", "HSET c t cats lang other"],
  );
  const inGerman = () => client.keys("i", "kindes", "LANGUAGE", "german");
  expect(await client.send("FT.SEARCH i cat")).toEqual([1, "c", ["t", "cats"]]);
  expect(await inGerman()).toEqual(["a", "b"]);
  await client.setUp("DEL a");
  expect(await inGerman()).toEqual(["b"]);
  await client.setUp("HSET a t kinder", "HDEL b lang");
  expect(await inGerman()).toEqual([]);
});

test("languages: words are found without spaces, beside punctuation, and in any case", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i SCHEMA t TEXT");
  const cases = [
    ["今天北京的天气很好，我们去公园。", "天气", "公园。", "北京的天气", '"北京 的"', "*京的天*"],
    ["東京でコーヒーを飲むRedis", "コーヒー", "東京", "redis"],
    ["วันนี้อากาศดีมาก", "อากาศ"],
    [`${"我们".repeat(127)}去公园${"我们".repeat(9)}`, '"公园"', "公园*"],
    ["«l’amour»\u00a0fou—toujours", "amour", "l’amour", '"fou toujours"'],
    ["Straße İzmir οδοστρωτήρας cafe\u0301", "STRASSE", "izmir", "ΟΔΟΣ*", "CAFÉ"],
  ];
  for (const [text, ...queries] of cases) {
    await client.setUp(["HSET", "k", "t", text]);
    for (const query of queries) expect(await client.keys("i", query), query).toEqual(["k"]);
  }
  await client.setUp("HSET k t 北京的天气");
  expect(await client.keys("i", "北京天气")).toEqual([]);
  expect(await client.keys("i", "北京天气", "LANGUAGE", "chinese")).toEqual(["k"]);
  await client.setUp("DEL k");
  expect((await client.info("i")).num_terms).toBe(0);
});

test("languages: Turkish words have the same stem in upper and lower case", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i LANGUAGE turkish SCHEMA t TEXT");
  const forms = { ışıkları: "ışık", kitapları: "kitap", tarihler: "tarih", okuldaki: "okul" };
  for (const [form, stem] of Object.entries(forms)) {
    await client.setUp(`HSET a t ${form}`, `HSET b t ${form.replaceAll("i", "İ").toUpperCase()}`);
    for (const word of [form, stem]) expect(await client.keys("i", word), word).toHaveLength(2);
  }
});

test("languages: a sigma beside a wildcard matches inside a tag and at its end", async () => {
  const { client } = await openSearchNode();
  await client.setUp("FT.CREATE i SCHEMA g TAG", "HSET k g ΚΟΣΜΟΣ");
  for (const tag of ["κοσμος", "ΚΟΣ*", "ΚΟΣΜΟΣ*", "*Σ", "*ΣΜΟΣ"])
    expect(await client.keys("i", `@g:{${tag}}`), tag).toEqual(["k"]);
});
