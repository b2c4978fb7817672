/**
 * `library-load.ts FOLDER BYTES [CHECKOUT]`: measures the library of a checkout, or SQLite without
 * one, with values of that size. Prints the CPU time of each kind of operation in µs, as JSON. Both
 * make every write durable. Each runs in its own process, so that all threads can count.
 * @module
 */
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { median } from "./statistics.ts";

const keys = 50;
const roundUs = 100_000;
/** The first half warms up V8. */
const rounds = 14;

interface Embedded extends AsyncDisposable {
  get(key: string): unknown;
  /** Makes all keys durable together. */
  set(names: readonly string[], value: string): unknown;
}

async function openLibrary(folder: string, checkout: string): Promise<Embedded> {
  const library: typeof import("../src/index.ts") = await import(join(checkout, "src/index.ts"));
  writeFileSync(join(folder, "kek"), randomBytes(32), { mode: 0o600 });
  const [dataDir, stateDir, kek] = ["data", "state", "kek"].map((name) => join(folder, name));
  const db = await library.open({ dataDir, stateDir, kek: `file:${kek}` });
  return {
    get: (key) => db.execute("GET", key),
    set: (names, value) => Promise.all(names.map((key) => db.execute("SET", key, value))),
    [Symbol.asyncDispose]: () => db.close(),
  };
}

function openSqlite(folder: string): Embedded {
  const db = new DatabaseSync(join(folder, "data.sqlite"));
  db.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL");
  db.exec("CREATE TABLE pairs (key TEXT PRIMARY KEY, value TEXT)");
  const select = db.prepare("SELECT value FROM pairs WHERE key = ?");
  const replace = db.prepare("REPLACE INTO pairs VALUES (?, ?)");
  return {
    get: (key) => select.get(key),
    set(names, value) {
      db.exec("BEGIN");
      for (const key of names) replace.run(key, value);
      db.exec("COMMIT");
    },
    [Symbol.asyncDispose]: async () => db.close(),
  };
}

function usedUs(): number {
  const { user, system } = process.cpuUsage();
  return user + system;
}

async function costOf(operation: (n: number) => unknown): Promise<number> {
  const times: number[] = [];
  for (let round = 0, n = 0, batch = 1; round < rounds; round++) {
    const first = n;
    const beginUs = usedUs();
    while (usedUs() - beginUs < roundUs) for (const end = n + batch; n < end;) await operation(n++);
    times.push((usedUs() - beginUs) / (n - first));
    // Reading the clock costs as much as a fast operation.
    batch = Math.ceil((n - first) / 20);
  }
  return median(times.slice(rounds / 2));
}

const [folder, bytes, checkout] = process.argv.slice(2);
await using db = checkout === undefined ? openSqlite(folder) : await openLibrary(folder, checkout);
// SQLite would not write a page that stays the same.
const values = Array.from({ length: 3 }, () => randomBytes(Number(bytes) / 2).toString("hex"));
const names = Array.from({ length: keys }, (_, n) => `key:${n}`);
await db.set(names, values[0]);
const costs = {
  "one read": await costOf((n) => db.get(names[n % keys])),
  "one write": await costOf((n) => db.set([names[n % keys]], values[n % 3])),
  "ten writes at once": await costOf((n) => db.set(names.slice(0, 10), values[n % 3])),
};
console.log(JSON.stringify(costs));
