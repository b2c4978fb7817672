/**
 * `npm run test:soak`: runs several applications against a node and a cluster, while both take
 * backups, rotate keys and erase tenants. It fails if an application gets an error or a wrong
 * result, or if a resource or the latency keeps growing. It writes a chart for each database.
 * @module
 */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Database, type Kind } from "./database.ts";
import { eraseTenant, programs } from "./programs.ts";
import { charts, percentile, trendOf } from "./trend.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "60" },
    only: { type: "string" },
    port: { type: "string", default: "9400" },
    out: { type: "string", default: "soak" },
    /** The operations per second of each application, or `max`. */
    rate: { type: "string", default: "10" },
  },
});
const minutes = Number(values.minutes);
const rate = values.rate === "max" ? Infinity : Number(values.rate);
const wanted = values.only === undefined ? ["node", "cluster"] : [values.only];
const kinds = (["node", "cluster", "own-etcd"] as Kind[]).filter((kind) => wanted.includes(kind));
if (!(minutes >= 1 && rate > 0) || kinds.length === 0) {
  const flags = "[--minutes 60] [--only node|cluster|own-etcd] [--rate 10|max]";
  console.error(`usage: npm run test:soak -- ${flags}`);
  process.exit(2);
}
/** The time between key rotations, and between erasures. */
const periodS = Math.min(300, Math.max(60, Math.round(minutes * 4)));
const sampleCount = 120;
const problems: string[] = [];
/** The number of completed operations, by the name of the database and the application. */
const completed = new Map<string, number>();
let isOver = false;

/** Runs an operation at a steady rate, one at a time, and records how long each one takes. */
async function repeat(
  name: string,
  everyMs: number,
  run: () => Promise<unknown>,
  tookMs: number[],
) {
  while (!isOver) {
    const beginMs = performance.now();
    await run().catch((error) => isOver || problems.push(`${name}: ${error}`));
    completed.set(name, (completed.get(name) ?? 0) + 1);
    tookMs.push(performance.now() - beginMs);
    await sleep(Math.max(0, beginMs + everyMs - performance.now()));
  }
}

async function soak(database: Database): Promise<void> {
  const { kind } = database;
  const latenciesMs: number[] = [];
  const erasuresMs: number[] = [];
  for (const [name, setUp] of Object.entries(programs))
    void repeat(`${kind}, ${name}`, 1000 / rate, await setUp(database), latenciesMs);
  void repeat(`${kind}, erasure`, periodS * 1000, () => eraseTenant(database), erasuresMs);
  const series = new Map<string, number[]>();
  const beginMs = performance.now();
  let operations = 0;
  for (let sample = 1; sample <= sampleCount; sample++) {
    await sleep((minutes * 60_000) / sampleCount);
    operations += latenciesMs.length;
    const p99 = percentile(latenciesMs.splice(0), 0.99);
    for (const [name, value] of Object.entries({ ...database.resources(), "p99 (ms)": p99 }))
      series.set(name, [...(series.get(name) ?? []), value]);
    const elapsed = Math.round((minutes * sample) / sampleCount);
    writeFileSync(join(values.out, `${kind}.svg`), charts(series, elapsed));
    const progress = `${operations} operations, ${erasuresMs.length} erasures`;
    if (sample % 10 === 0)
      console.log(`${kind}, ${elapsed} min: ${progress}, ${problems.length} errors`);
  }
  const seconds = (performance.now() - beginMs) / 1000;
  for (const name of Object.keys(programs).map((one) => `${kind}, ${one}`))
    console.log(`${name}: ${((completed.get(name) ?? 0) / seconds).toFixed(1)} operations/s`);
  if (erasuresMs.length === 0) problems.push(`${kind}: no erasure has finished`);
  for (const [name, measured] of series) {
    const { middle, last, isGrowing } = trendOf(name, measured);
    const line = `${kind}, ${name}: from ${middle.toFixed(1)} to ${last.toFixed(1)}`;
    console.log(line);
    if (isGrowing) problems.push(`${line}, so it has not levelled off`);
  }
}

const folder = mkdtempSync(join(tmpdir(), "strongroom-soak-"));
const databases = kinds.map(
  (kind, n) => new Database(kind, join(folder, kind), Number(values.port) + 200 * n),
);

async function finish(error?: unknown): Promise<void> {
  if (isOver) return;
  isOver = true;
  if (error !== undefined) problems.push(String(error));
  await Promise.all(databases.map((database) => database.stop()));
  for (const problem of [...new Set(problems)].slice(0, 20)) console.error(`FAILED: ${problem}`);
  console.log(`The charts are in ${resolve(values.out)}`);
  if (problems.length === 0) rmSync(folder, { recursive: true });
  else console.error(`The data and the logs are in ${folder}`);
  process.exit(problems.length === 0 ? 0 : 1);
}

// A client library reports a lost connection by throwing outside of any operation.
for (const event of ["SIGINT", "SIGTERM", "uncaughtException"]) process.on(event, finish);
mkdirSync(values.out, { recursive: true });
try {
  for (const database of databases) await database.start(periodS);
  await Promise.all(databases.map(soak));
  await finish();
} catch (error) {
  await finish(error);
}
