// Goal: a change to a time series is repeated exactly, or else its keys are read again.
// Method: commands as Redis 8.8 replicates them, applied to a database in memory.
import { expect, test } from "vitest";
import { encodeRequest, type Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { seriesParameters } from "../../state/commands/value-types/parameters.ts";
import type { RedisClient } from "../client.ts";
import { Findings } from "../findings.ts";
import type { ImportRecord } from "../record.ts";
import { compareSeriesSettings } from "../series-settings.ts";
import { wholeShard } from "../shards.ts";
import type { Route } from "../target.ts";
import { Database, silent } from "../testing/rdb.ts";
import { fill, seriesView } from "../testing/series.ts";
import { ChangeReader } from "./changes.ts";
import { ChangesTarget } from "./changes-target.ts";
import { commandsFor, destinationsOf, readSourceValues } from "./source-values.ts";

const group = wholeShard({ host: "", port: 0, tls: null, login: [] });
const whole: Route = { group, source: group, recordKey: "r", databaseCount: 16, skips: false };
const withRule = ["TS.CREATE s", "TS.CREATE d", "TS.CREATERULE s d AGGREGATION sum 10"];

/** A connection with transactions. */
function clientOf(database: Database): RedisClient {
  let queued: Value[] | null = null;
  const answer = (words: readonly Word[]): Value => {
    const results = queued;
    if (words[0] === "MULTI" || words[0] === "EXEC") queued = results === null ? [] : null;
    if (words[0] === "EXEC") return results;
    if (words[0] === "MULTI" || words[0] === "WATCH") return "OK";
    const info = `master_replid:${"a".repeat(40)}\r\nmaster_repl_offset:1\r\n`;
    const reply = words[0] === "INFO" ? Buffer.from(info) : database.reply(words);
    results?.push(reply);
    return results === null ? reply : "QUEUED";
  };
  const exchange = async (commands: Word[][]): Promise<Value[]> => commands.map(answer);
  return { exchange, callAll: exchange } as unknown as RedisClient;
}

async function open(facts: Partial<Findings> = {}, route = whole) {
  const source = new Database();
  const target = new Database();
  const listed: string[] = [];
  const findings = new Findings({ ...silent, list: (line) => listed.push(line) }, false);
  Object.assign(findings, { isSourceRunning: true }, facts);
  const start = { position: 0, database: 0 };
  const record = { ...start, source: "live", phase: "following", owner: "o", stream: "s" };
  const changes = await ChangesTarget.begin(clientOf(target), route, () => record as ImportRecord);
  const reader = new ChangeReader(start, route, findings);
  const apply = (...commands: Word[][]): Promise<void> =>
    changes.apply(reader.add(Buffer.concat(commands.map((one) => encodeRequest(...one))), 0));
  const replicate = (...lines: string[]) => apply(...lines.map((line) => line.split(" ")));
  const onSource = (...lines: string[]) => lines.map((line) => source.call(...line.split(" ")));
  const repair = async (): Promise<void> => {
    while (changes.suspectKeys.length > 0)
      for (const one of await readSourceValues(clientOf(source), changes.suspectKeys))
        await changes.settle(one.suspectKey, await commandsFor(one, findings), destinationsOf(one));
  };
  const expectEqual = (...keys: string[]): void => {
    for (const key of keys) expect(seriesView(target, key), key).toEqual(seriesView(source, key));
  };
  return { source, target, listed, changes, apply, replicate, onSource, repair, expectEqual };
}

test.for(["ts.incrby s 2", "ts.incrby s 2 TIMESTAMP *"])("live: %s is repaired", async (line) => {
  const { changes, replicate, onSource, repair, expectEqual } = await open();
  onSource(...withRule, "TS.ADD s 1 1", "TS.INCRBY s 2 TIMESTAMP 5");
  await replicate(...withRule, "ts.incrby s 1 TIMESTAMP 1");
  expect(changes.suspectKeys).toEqual([]);
  await replicate(line);
  expect(changes.suspectKeys.toSorted()).toEqual(["0 d", "0 s"]);
  await repair();
  onSource("TS.ADD s 12 1");
  await replicate("TS.ADD s 12 1");
  expectEqual("s", "d");
});

test("live: a refused sample of TS.MADD is repaired, with its destination", async () => {
  const { changes, replicate, onSource, repair, expectEqual } = await open();
  const lines = [...withRule, "TS.MADD s 1 1 s 11 1"];
  onSource(...lines, "TS.ADD s 1 5 ON_DUPLICATE LAST");
  await replicate(...lines, "TS.MADD s 1 5");
  expect(changes.suspectKeys).toEqual(["0 s"]);
  await repair();
  expectEqual("s", "d");
});

test("live: with other settings, only a new series is read from the source", async () => {
  const { changes, replicate, onSource, repair, expectEqual } = await open({
    rereadsNewSeries: true,
  });
  onSource(...withRule, "TS.ALTER s RETENTION 500", "TS.ADD s 1 1");
  await replicate("TS.ADD s 1 1");
  await repair();
  onSource("TS.ADD s 12 1");
  await replicate("TS.ADD s 12 1");
  expect(changes.suspectKeys).toEqual([]);
  expectEqual("s", "d");
});

test("live: the settings of a source count as equal only if it shows them", async () => {
  const compare = async (reply: Value): Promise<unknown[]> => {
    const listed: string[] = [];
    const findings = new Findings({ ...silent, list: (line) => listed.push(line) }, false);
    await compareSeriesSettings({ exchange: async () => [reply] }, findings);
    return [findings.rereadsNewSeries, ...listed];
  };
  const equal = seriesParameters.flatMap(({ name, value }) => [name, `${value}`]);
  expect(await compare(equal)).toEqual([false]);
  expect(await compare(new ReplyError("NOPERM"))).toEqual([true]);
  expect(await compare(["ts-retention-policy", "5", ...equal])).toEqual([
    true,
    expect.stringContaining('ts-retention-policy "5"'),
  ]);
});

test("live: the RESTORE of a long series is split", async () => {
  const { source, target, apply, expectEqual } = await open({ valueBytesMax: 65_536 });
  source.call("TS.CREATE", "s");
  fill(source, "s", 20_000);
  await apply(["RESTORE", "s", "0", source.call("DUMP", "s") as Buffer]);
  expect(target.sent.filter((name) => name === "ts._append")).toHaveLength(4);
  expectEqual("s");
});

test("live: each group gets its own samples of TS.MADD", async () => {
  const slots = new Uint8Array(16_384).fill(1).fill(0, slotOf(Buffer.from("b")), 4000);
  const { target, changes, replicate } = await open({}, { ...whole, group: { ...group, slots } });
  await replicate("TS.CREATE a", "TS.CREATE b", "TS.MADD a 1 1 b 2 2 a 3 3");
  expect(String(target.call("TS.RANGE", "a", "-", "+"))).toBe("1,1,3,3");
  expect([target.call("EXISTS", "b"), changes.suspectKeys]).toEqual([0, []]);
});

test("live: a file's increment without a time is named, and so is a low level", async () => {
  const file = await open({ isSourceRunning: false });
  await file.replicate("ts.incrby timed 1 TIMESTAMP 5", "ts.decrby s 1");
  expect(file.listed).toEqual([expect.stringMatching(/^retimed: key "s"/)]);
  const { replicate } = await open({ storesSeries: false });
  expect(() => replicate("TS.ADD s 1 1")).toThrow("needs feature level 6");
});
