// Goal: the Search page shows and changes only the indexes that the user's rules cover, and its
// results lead to the right keys without a key name in the address.
// Method: Chromium drives the page of one real node, and a client checks the data.
// @module-tag chromium
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { Server } from "../support/server.ts";

const server = new Server();
const markup = '<img src=x onerror="window.hacked=1">';
const vector = (...numbers: number[]): Buffer => Buffer.from(Float32Array.from(numbers).buffer);
let redis: Redis;
let root: DataPage;

const call = (line: string) => redis.call(...(line.split(" ") as [string]));

async function visit(user: string): Promise<DataPage> {
  const visitor = await Visitor.at(adminUrl(server.dataDir));
  await visitor.logIn(user, "password");
  await visitor.go("Search");
  return new DataPage(visitor);
}

const keysOf = ({ page }: DataPage): Promise<string[]> =>
  page.getByRole("table", { name: "Results" }).locator(".key-link").allInnerTexts();

async function query(on: DataPage, fields: Record<string, string>): Promise<void> {
  for (const [label, text] of Object.entries(fields))
    await on.page.getByRole("textbox", { name: label, exact: true }).fill(text);
  await on.visitor.press("Run");
}

beforeAll(async () => {
  await server.start();
  redis = new Redis({ port: server.port, retryStrategy: () => null });
  redis.on("error", () => {});
  await call("ACL SETUSER root on >password ~* &* +@all");
  await call("ACL SETUSER shop on >password ~product:* +@read +ft._list +ft.info +ft.search");
  const look = "look VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2";
  await call(
    `FT.CREATE products PREFIX 1 product: SCHEMA name TEXT color TAG price NUMERIC ${look}`,
  );
  for (let n = 1; n <= 45; n++) {
    const name = n === 7 ? markup : `Running shoes, model ${n}`;
    const color = ["red", "blue", "black"][n % 3];
    await redis.hset(`product:${n}`, { name, color, price: 10 * n, look: vector(n, 0) });
  }
  await redis.hset("product:broken", { price: "free" });
  for (const n of [1, 2, 3])
    await call(`JSON.SET customer:${n} $ {"address":{"city":"Bern${n}"},"scan":[${n},1]}`);
  root = await visit("root");
});
afterAll(() => redis.disconnect());

test("search: shows the schema and the failures, and pages through sorted results", async () => {
  const { visitor, page } = root;
  await visitor.sees("1 document cannot be indexed.");
  await visitor.sees("product:broken");
  await visitor.sees("algorithm FLAT data_type FLOAT32 dim 2");
  await page.getByLabel("Sort by").selectOption({ label: "@price" });
  await query(root, { Query: "*" });
  await visitor.sees(markup);
  await visitor.sees("Results 1 to 20 of 45");
  await visitor.inspect("search");
  for (const _ of [1, 2]) await visitor.press("Next");
  await visitor.sees("Results 41 to 45 of 45");
  expect(await keysOf(root)).toEqual([41, 42, 43, 44, 45].map((n) => `product:${n}`));
});

test("search: parameters carry text and vectors, and a bad query shows its error", async () => {
  const { visitor, page } = root;
  await query(root, { Query: "@nothing:{" });
  await page.getByRole("alert").waitFor();
  expect(await keysOf(root)).toEqual([]);
  await page.getByLabel("Sort by").selectOption({ label: "Best match" });
  const Query = "@color:{$color}=>[KNN 2 @look $near]";
  await query(root, { Query, "Parameter $color": "red", "Parameter $near": "1" });
  await visitor.sees("must be a list of 2 numbers");
  await query(root, { "Parameter $near": "[8.5, 0]" });
  await expect.poll(() => keysOf(root)).toEqual(["product:9", "product:6"]);
  await visitor.inspect("search-vector");
  await visitor.press("Similar to product:6");
  await visitor.sees("20 results");
  expect((await keysOf(root))[0]).toBe("product:6");
});

test("search: a result opens its key, and the address keeps it without its name", async () => {
  const { visitor, page } = root;
  const heading = page.getByRole("heading", { name: "product:6", exact: true });
  await visitor.press("product:6");
  await heading.waitFor();
  expect(new URL(page.url()).hash).toMatch(/^#\/data\/[0-9a-f]{32}$/);
  await page.goBack();
  await visitor.sees("20 results");
  await page.goForward();
  await page.reload();
  await heading.waitFor();
  await root.open("customer:2");
  await expect.poll(() => page.url()).toMatch(/data\/\w{32}$/);
  await page.goBack();
  await heading.waitFor();
  await visitor.go("Search");
});

test("search: creates an index over JSON, and finds similar documents", async () => {
  const { visitor } = root;
  await visitor.press("New index");
  await visitor.press("Add field");
  const [first, second] = [1, 2].map((n) =>
    visitor.dialog.getByRole("group", { name: `Field ${n}` }),
  );
  await visitor.dialog.getByLabel("Documents").selectOption({ label: "JSON documents" });
  await first.getByLabel("Field", { exact: true }).fill("$.address.city");
  await second.getByLabel("Field", { exact: true }).fill("scan");
  await second.getByLabel("Type").selectOption({ label: "VECTOR" });
  await second.getByLabel("Dimensions").fill("2");
  await visitor.inspect("search-create");
  await root.submit({ Name: "customers", "Key prefixes": "customer:" }, "Create");
  await visitor.press("Similar to customer:3");
  await expect.poll(() => keysOf(root)).toEqual(["customer:3", "customer:2", "customer:1"]);
  await query(root, { Query: "@city:bern2" });
  await expect.poll(() => keysOf(root)).toEqual(["customer:2"]);
});

test("search: a user sees only the indexes of the permitted keys, and changes none", async () => {
  const shop = await visit("shop");
  await shop.visitor.sees("Results 1 to 20 of 45");
  expect(await shop.page.content()).not.toContain("customer");
  for (const name of ["New index", "Drop index"])
    await shop.page.getByRole("button", { name, disabled: true }).waitFor();
  await root.visitor.press("customer:2");
  await root.page.getByRole("heading", { name: "customer:2" }).waitFor();
  await shop.page.evaluate(`location.hash = "${new URL(root.page.url()).hash}"`);
  await shop.visitor.sees("This link has expired, or your user may not access its key.");
  expect(await shop.page.content()).not.toContain("customer");
});

test("search: a discarded index is shown as a failure, and can be dropped", async () => {
  const { visitor } = root;
  await visitor.go("Search");
  const city = Array.from({ length: 50_000 }, (_, n) => `city${n}`).join(" ");
  await redis.call("JSON.SET", "customer:4", "$", JSON.stringify({ address: { city } }));
  await call("FT.SEARCH customers * LIMIT 0 0");
  await call("CONFIG SET search-bytes-max 1048576");
  await visitor.sees("The node discarded this index");
  await visitor.inspect("search-discarded");
  await visitor.go("Overview");
  await visitor.sees("A search index was discarded");
  await call("CONFIG SET search-bytes-max 100000000");
  await visitor.go("Search");
  await visitor.sees("1 result");
  await visitor.press("Drop index");
  await visitor.dialog.getByLabel("Documents").selectOption({ index: 1 });
  await root.confirm("customers", "Drop");
  expect([await call("FT._LIST"), await redis.keys("customer:*")]).toEqual([["products"], []]);
});
