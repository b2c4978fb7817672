/**
 * The data and the traffic of the demo: an online shop with invented customers.
 * @module
 */
import { randomInt, randomUUID } from "node:crypto";

type Command = string[];

const customers = 2000;
const products = 240;

const words = (text: string): string[] => text.trim().split(/\s+/);
const givenNames = words(
  "Amara Bo Chen Diego Elif Farah Goran Hana Ines Jonas Kofi Lena Mateo Noor",
);
const familyNames = words(
  "Abara Berg Costa Dubois Eriksen Fischer Gupta Haddad Ito Jansen Kowalski",
);
const cities = words("Lisbon Oslo Nairobi Osaka Toronto Lyon Krakow Pune");
const colors = words("black blue green grey red yellow");
const materials = words("cotton leather linen recycled waterproof wool merino canvas");
const articles = words("backpack jacket scarf boots gloves");

const pick = (list: readonly string[]): string => list[randomInt(list.length)];
const times = <T>(length: number, make: (n: number) => T): T[] =>
  Array.from({ length }, (_, n) => make(n + 1));
const anyCustomer = (): string => String(1 + randomInt(customers));
/** A few products are much more popular than the rest. */
const anyProduct = (): string => String(Math.ceil(products ** Math.random()));

function customer(id: number): Command {
  const given = pick(givenNames);
  const family = pick(familyNames);
  const email = `${given}.${family}${id}@example.org`.toLowerCase();
  const fields = { name: `${given} ${family}`, email, city: pick(cities), points: randomInt(900) };
  return ["HSET", `customer:${id}`, ...Object.entries(fields).flat().map(String)];
}

function product(id: number): Command {
  const color = colors[id % colors.length];
  const material = materials[Math.floor(id / colors.length) % materials.length];
  const name = `${color} ${material} ${articles[id % articles.length]}`;
  const stock = { S: randomInt(30), M: randomInt(30), L: randomInt(30) };
  const document = { name, color, price: 9.5 + randomInt(190), stock, reviews: [] };
  return ["JSON.SET", `product:${id}`, "$", JSON.stringify(document)];
}

function visit(): Command[] {
  const who = anyCustomer();
  const what = anyProduct();
  const session = JSON.stringify({ customer: Number(who), csrf: randomUUID() });
  return [
    ["SET", `session:${randomUUID()}`, session, "EX", String(60 + randomInt(3600))],
    ["HGETALL", `customer:${who}`],
    ["GET", `cache:page:/products/${what}`],
    ["JSON.GET", `product:${what}`, "$.price"],
    ["SET", `cache:page:/products/${what}`, `<h1>Product ${what}</h1>`.repeat(40), "EX", "300"],
    ["INCR", "stats:visits"],
    ["SADD", `wishlist:${who}`, `product:${what}`],
  ];
}

function purchase(): Command[] {
  const who = anyCustomer();
  const what = anyProduct();
  return [
    ["XADD", "orders", "MAXLEN", "~", "5000", "*", "customer", who, "product", what],
    ["ZINCRBY", "bestsellers", "1", `product:${what}`],
    ["HINCRBY", `customer:${who}`, "points", "10"],
    ["LPUSH", `history:${who}`, `product:${what}`],
    ["LTRIM", `history:${who}`, "0", "19"],
    ["PUBLISH", "sales", `customer ${who} bought product ${what}`],
  ];
}

/** The commands that fill an empty database. */
export function initialData(): Command[] {
  const schema = "$.name AS name TEXT $.color AS color TAG $.price AS price NUMERIC SORTABLE";
  return [
    words(`FT.CREATE products ON JSON PREFIX 1 product: SCHEMA ${schema}`),
    words(`ACL SETUSER support on >${randomUUID()} ~customer:* +@read`),
    words("XGROUP CREATE orders shipping $ MKSTREAM"),
    ...times(customers, customer),
    ...times(products, product),
    ...times(800, visit).flat(),
    ...times(400, purchase).flat(),
  ];
}

const isRead = ([name]: Command): boolean => /GET|SEARCH/.test(name);

/**
 * The commands of one moment. Their number rises and falls, so that the charts have a shape.
 * @returns the reads and the writes apart, because a read waits for earlier writes in its pipeline.
 */
export function traffic(nowMs: number): Command[][] {
  const visitors = Math.round(3 + 2 * Math.sin(nowMs / 15_000));
  const all = [
    ...times(visitors, visit).flat(),
    ...purchase(),
    words("XREADGROUP GROUP shipping warehouse COUNT 2 NOACK STREAMS orders >"),
    ["FT.SEARCH", "products", `${pick(articles)} @color:{${pick(colors)}}`, "DIALECT", "2"],
  ];
  return [all.filter(isRead), all.filter((command) => !isRead(command))];
}

/** The body of a message in the queue of outgoing mail. */
export function mail(): string {
  return JSON.stringify({ template: "order-confirmation", customer: Number(anyCustomer()) });
}
