// Goal: the commands of time series reply as Redis 8.8 does, and write the payloads that it writes.
// Method: replies that were recorded from Redis, with all data in memory and with none.
// @module-tag virtual-time
// @module-tag slow
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { openSearchNode } from "../replica/search/testing/rig.ts";
import { ValueReply } from "../resp/values.ts";
import { encodeCompressed } from "../state/commands/rdb/gorilla.ts";
import { decodePayload } from "../state/commands/rdb/loading.ts";
import { sealParts } from "../state/commands/rdb/payload.ts";
import { RdbReader } from "../state/commands/rdb/strings.ts";

const path = new URL("../state/commands/timeseries/testdata/replies.jsonl", import.meta.url);
const examples = readFileSync(path, "utf8")
  .trim()
  .split("\n")
  .map((line) => JSON.parse(line));

const bytesOf = (word: string | { hex: string }): Buffer =>
  typeof word === "string" ? Buffer.from(word) : Buffer.from(word.hex, "hex");

/**
 * Records a reply in the notation of the examples, as a flat list in which aggregates are counts.
 */
function recorder(resp3: boolean, flat: unknown[]): ValueReply {
  const open = (marker: string, factor: number) => (count: number) =>
    flat.push(`${resp3 ? marker : "*"}${count * factor}`);
  const decimal = (text: string) => flat.push(resp3 ? `,${text}` : `$${text}`);
  return Object.assign(new ValueReply(resp3), {
    ok: () => flat.push("+OK"),
    simple: (text: string) => flat.push(`+${text}`),
    error: (text: string) => flat.push(`-${text}`),
    integer: (value: number | bigint) => flat.push(Number(value)),
    bulk: (bytes: Buffer) => flat.push(`$${bytes}`),
    bulkText: (text: string) => flat.push(`$${text}`),
    nil: () => flat.push(null),
    double: (value: number) => decimal(String(value)),
    decimal,
    array: open("*", 1),
    set: open("~", 1),
    map: open("%", 2),
    retract: () => flat.splice(0),
  });
}

function flattened(reply: unknown): unknown[] {
  if (typeof reply === "string") return [`$${reply}`];
  if (reply === null || typeof reply !== "object") return [reply];
  const [marker, value] = Array.isArray(reply) ? ["*", reply] : Object.entries(reply)[0];
  return Array.isArray(value)
    ? [marker + value.length, ...value.flatMap(flattened)]
    : [marker + value];
}

test.each([false, true])("time series: the recorded replies, evicted: %s", async (isEvicted) => {
  const { client } = await openSearchNode();
  expect(examples.length).toBeGreaterThan(140);
  for (const { name, resp, setup, request, reply, ignore = [] } of examples) {
    for (const words of [["FLUSHALL"], ...setup]) {
      await client.send("", ...words.map(bytesOf));
      if (isEvicted) await client.node.node.engine.evictAll();
    }
    const found: unknown[] = [];
    await client.request(recorder(resp === 3, found), request.map(bytesOf));
    const compared = (flat: unknown[]) =>
      flat.filter((_, n) => !ignore.includes(String(flat[n - 1]).slice(1)));
    expect(compared(found), name).toEqual(compared(flattened(reply)));
  }
  expect(client.node.alarms).toEqual([]);
});

const payloads: Buffer[] = examples
  .filter(({ setup }) => setup[0]?.[0] === "RESTORE")
  .map(({ setup }) => bytesOf(setup[0][3]));

test("time series: a compressed chunk has the bits and the numbers that Redis gives it", () => {
  let compared = 0;
  for (const payload of payloads) {
    const series = decodePayload(payload);
    if (series?.type !== "series" || series.head.isUncompressed) continue;
    const items = itemsIn(payload);
    for (const samples of series.chunks) {
      const { numbers, bytes } = encodeCompressed(samples, 48);
      const at = items.findIndex((_, n) => `${items.slice(n, n + 9)}` === `${numbers.slice(1)}`);
      expect(at, `${numbers}`).toBeGreaterThan(0);
      const used = Math.ceil(Number(numbers[2]) / 8);
      expect(bytes.subarray(0, used)).toEqual((items[at + 9] as Buffer).subarray(0, used));
      compared++;
    }
  }
  expect(compared).toBeGreaterThan(12);
});

function itemsIn(payload: Buffer): unknown[] {
  const reader = new RdbReader(payload, 10);
  const items: unknown[] = [];
  for (let opcode = reader.length(); opcode !== 0; opcode = reader.length())
    items.push(opcode === 2 ? reader.long() : opcode === 4 ? reader.double() : reader.string());
  return items;
}

test("time series: a forged payload is refused, or gives a series that works", async () => {
  const { client } = await openSearchNode();
  await client.setUp("TS.CREATE kept", "TS.ADD kept 1 1");
  let refused = 0;
  for (const payload of [payloads[0], payloads[5], payloads[7]]) {
    const body = payload.subarray(0, -10);
    const flipped = [...body.keys()].map((at) =>
      Buffer.from(body.with(at, body[at] ^ (1 << (at % 8)))),
    );
    const cut = [...body.keys()].map((at) => body.subarray(0, at + 1)).slice(0, -1);
    for (const forged of [...flipped, ...cut]) {
      const reply = await client.send("RESTORE t 0", sealParts([forged], 14), "REPLACE");
      if (reply !== "OK") {
        expect(reply).toMatch(/^-ERR (Bad data format|DUMP payload|\[REQUEST_TOO_LARGE)/);
        refused++;
        continue;
      }
      expect(cut).not.toContain(forged);
      if ((await client.send("TYPE t")) !== "TSDB-TYPE") continue;
      const dump = Buffer.from((await client.send("DUMP t")) as string, "latin1");
      expect(await client.send("RESTORE u 0", dump, "REPLACE")).toBe("OK");
      expect(await client.send("TS.RANGE u - +")).toEqual(await client.send("TS.RANGE t - +"));
    }
  }
  expect(refused).toBeGreaterThan(500);
  expect(await client.send("TS.GET kept")).toEqual([1, "1"]);
  expect(client.node.alarms).toEqual([]);
});
