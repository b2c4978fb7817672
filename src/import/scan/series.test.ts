// Goal: an import by SCAN gives a time series its rules, and a comparison finds every difference.
// Method: two databases in memory. The source has loaded a file that Redis has written.
import { expect, test, vi } from "vitest";
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { type Endpoint, RedisClient } from "../client.ts";
import { SeriesChecks } from "../compare/series.ts";
import { Findings } from "../findings.ts";
import { RdbInput } from "../rdb/input.ts";
import { RdbLoader } from "../rdb/loader.ts";
import { RdbScanner } from "../rdb/scanner.ts";
import { Database, silent } from "../testing/rdb.ts";
import {
  closeRecordedBuckets,
  recordedFile,
  recordedResults,
  seriesView,
} from "../testing/series.ts";
import { ScanSource } from "./source.ts";
import { ValueSource } from "./values.ts";

const recorded = (): Promise<Database> => new Database().load(recordedFile());
const scanning = { databaseCount: 1, takes: () => true };

async function open(source: Database, hidden = "") {
  const answer = (words: Word[]): Value =>
    [hidden, "MEMORY"].includes(String(words[0])) ? new ReplyError("NOPERM") : source.reply(words);
  const exchange = async (commands: Word[][]) => commands.map(answer);
  const call = async (...words: Word[]) => answer(words);
  const client = { exchange, callAll: exchange, call, keepAlive: () => {} };
  vi.spyOn(RedisClient, "open").mockResolvedValueOnce(client as unknown as RedisClient);
  const listed: string[] = [];
  const findings = new Findings({ ...silent, list: (line) => listed.push(line) }, false);
  const values = new ValueSource(await ScanSource.open({} as Endpoint), findings);
  const target = new Database();
  const send = (...words: Word[]): null => {
    target.call(...words);
    return null;
  };
  const loading = { findings, send, shiftsExpiries: false, select: async () => {} };
  const copy = async (keys = source.call("KEYS", "*") as Buffer[]): Promise<void> => {
    for await (const { inputs } of values.read(0, keys))
      for (const input of inputs)
        await new RdbLoader({ ...scanning, ...loading, input, loaded: () => null }).run();
  };
  return { copy, target, listed, links: values.ruleLinks };
}

test.for(["nothing", "DUMP"])("scan: rules continue if the source hides %s", async (hidden) => {
  const source = await recorded();
  const options = "RETENTION 2400 DUPLICATE_POLICY MAX IGNORE 1 0.5 CHUNK_SIZE 64 LABELS a b c d";
  source.call("TS.CREATE", "long", ...options.split(" "));
  source.call("TS.CREATE", "empty");
  source.call("TS.CREATE", "long:twa");
  source.call("TS.CREATERULE", "long", "long:twa", "AGGREGATION", "twa", "1700");
  for (let time = 1; time <= 2500; time++) source.call("TS.ADD", "long", `${time}`, `${time / 7}`);
  const { copy, target, listed } = await open(source, hidden);
  await copy();
  for (const key of ["long", "long:twa", "empty", "t", "t:twa", "short", "stale"])
    expect(seriesView(target, key), key).toEqual(seriesView(source, key));
  expect(closeRecordedBuckets(target)).toEqual(recordedResults);
  expect(listed).toEqual([expect.stringMatching(/^recomputed: key "short".*"short:sum"/)]);
});

test("scan: a source's destinations follow it, and it follows a renamed destination", async () => {
  const source = await recorded();
  const { copy, links } = await open(source);
  await copy();
  expect(links.partnersOf(0, ["short", "stale", "t:min"])).toEqual(["short:sum"]);
  expect(links.partnersOf(1, ["short"])).toEqual([]);
  source.call("RENAME", "short:sum", "renamed");
  await copy([Buffer.from("renamed")]);
  expect(links.partnersOf(0, ["renamed"])).toEqual(["short"]);
});

/** The first part of each key of the recorded file that differs in the target. */
async function differences(target: Database): Promise<string[]> {
  const parts = [recordedFile()];
  const input = new RdbInput(async () => parts.pop() ?? null);
  const findings = new Findings(silent, false);
  const checks = new SeriesChecks();
  const found = new Map<string, string>();
  await new RdbScanner(
    { ...scanning, input, findings },
    {
      library: () => null,
      key: (entry) =>
        checks.ask(input, entry, findings, ({ part, words, accepts }) => {
          if (!accepts(target.call(...words))) found.getOrInsert(String(entry.key), part);
          return null;
        }),
    },
  ).run();
  return [...found].map((row) => row.join(": "));
}

test.for([
  ["TS.ALTER t", /^$/],
  ["TS.ADD stale 1 2 ON_DUPLICATE LAST", /^stale: samples$/],
  ["TS.ADD stale 0 1", /^stale: samples$/],
  ["TS.ADD stale 2 1", /^stale: samples$/],
  ["TS.DEL stale 1 1", /^stale: samples$/],
  ["TS.ALTER t LABELS site south", /^t: settings or labels$/],
  ["TS.ALTER stale DUPLICATE_POLICY SUM", /^stale: settings or labels$/],
  ["TS.DELETERULE short short:sum", /^short(:sum)?: rules$/],
] as const)("compare: a time series after %s", async ([line, expected]) => {
  const target = await recorded();
  target.call(...line.split(" "));
  expect((await differences(target)).join()).toMatch(expected);
});
