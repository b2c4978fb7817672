/**
 * Writes unique markers with random commands of all types, deletes some, and searches the files of
 * a node for them with the independent reader.
 * @module
 */
import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { LocalKek } from "../../src/crypto/kek/local.ts";
import { loadPrimitives } from "../../src/platform/crypto/primitives.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import type { ObjectStore } from "../../src/platform/objects/objects.ts";
import type { MemoryDisk } from "../../src/platform/testing/memory-disk.ts";
import { python } from "./python.ts";
import { root, temporaryFolder, writeKek } from "./server.ts";

/** Runs a command. The result is any text that has the strings of its reply. */
type Run = (name: string, ...args: string[]) => Promise<string>;

interface Found {
  /** The markers in the records, and in the key names that a record confirms. Sorted. */
  readonly markers: string[];
  readonly text: string;
}

/** The KEK of `src/node/testing/harness.ts`. */
export const kekBytes = Buffer.alloc(32, 7);
export const openMarkersKek = async () => new LocalKek(kekBytes, loadPrimitives(), systemRandom);

const markersIn = (text: string): string[] => text.match(/<m\d{6}>/g) ?? [];

/** A command that adds a marker, one that removes it, and one that reads the whole key. */
type Kind = readonly [
  add: (key: string, text: string, n: number) => string[],
  remove: (key: string, text: string, n: number) => string[],
  read: (key: string) => string[],
];

const hash = (key: string): string[] => ["HGETALL", key];
const list = (key: string): string[] => ["LRANGE", key, "0", "-1"];
const kinds: readonly Kind[] = [
  [(k, t) => ["SET", k, t], (k) => ["SET", k, "new"], (k) => ["GET", k]],
  [(k, t) => ["APPEND", k, t], (k) => ["GETDEL", k], (k) => ["GET", k]],
  [(k, t) => ["HSET", k, t, "v"], (k, t) => ["HDEL", k, t], hash],
  [(k, t, n) => ["HSET", k, `${n}`, t.padEnd(300)], (k, _, n) => ["HSET", k, `${n}`, ""], hash],
  [(k, t) => ["HSET", k, t, t], (k, t) => ["HPEXPIRE", k, "1", "FIELDS", "1", t], hash],
  [(k, t) => ["SADD", k, t], (k) => ["SPOP", k], (k) => ["SMEMBERS", k]],
  [
    (k, t) => ["ZADD", k, "1", t.padStart(70)],
    (k, t) => ["ZREM", k, t.padStart(70)],
    (k) => ["ZRANGE", k, "0", "-1"],
  ],
  [(k, t) => ["GEOADD", k, "1", "1", t], (k) => ["ZPOPMAX", k], (k) => ["ZRANGE", k, "0", "-1"]],
  [(k, t) => ["RPUSH", k, t.padEnd(100)], (k) => ["LPOP", k], list],
  [(k, t) => ["LPUSH", k, t], (k, t) => ["LREM", k, "1", t], list],
  [
    (k, t, n) => ["XADD", k, `1-${n}`, t, "v"],
    (k, _, n) => ["XDEL", k, `1-${n}`],
    (k) => ["XRANGE", k, "-", "+"],
  ],
  [
    (k, t) => ["JSON.MERGE", k, "$", JSON.stringify({ [t]: t.padEnd(9000) })],
    (k, t) => ["JSON.DEL", k, `$["${t}"]`],
    (k) => ["JSON.GET", k],
  ],
  [
    (k, t) => ["BF.INSERT", k, "CAPACITY", "2", "ERROR", "1e-9", "EXPANSION", "300", "ITEMS", t],
    (k) => ["UNLINK", k],
    (k) => ["BF.CARD", k],
  ],
  [(k, t) => ["TS.INCRBY", k, "1", "LABELS", t, t], (k) => ["UNLINK", k], (k) => ["TS.INFO", k]],
];

export class Markers {
  /** All key names so far, with their kinds. Each name is a marker, too. */
  readonly names = new Map<string, Kind>();
  private count = 0;
  private readonly removals: string[][] = [];
  private readonly random: () => number;

  constructor(random: () => number) {
    this.random = random;
  }

  private next(): string {
    return `<m${String(++this.count).padStart(6, "0")}>`;
  }

  private pick<T>(items: readonly T[]): T {
    // The first keys become large collections.
    return items[Math.floor(this.random() ** 3 * items.length)];
  }

  private command(): string[] {
    const luck = this.random();
    if (luck < 0.12 || this.names.size < kinds.length) {
      const key = `${this.random() < 0.3 ? "tenant:" : ""}${this.next()}`;
      const kind = kinds[this.names.size % kinds.length];
      this.names.set(key, kind);
      return kind[0](key, this.next(), this.count);
    }
    const all = [...this.names.keys()];
    const any = all[Math.floor(this.random() * all.length)];
    if (luck < 0.15) return ["DEL", any];
    if (luck < 0.16) return ["PEXPIRE", any, "1"];
    if (luck < 0.165) return ["EVAL", `return #"${this.next()}"`, "1", any];
    if (luck < 0.4 && this.removals.length > 0)
      return this.removals.splice(Math.floor(this.random() * this.removals.length), 1)[0];
    const key = this.pick(all);
    const text = this.next();
    const [add, remove] = this.names.get(key) as Kind;
    this.removals.push(remove(key, text, this.count));
    return add(key, text, this.count);
  }

  /** Runs random commands, 100 at a time. */
  async write(run: Run, count: number): Promise<void> {
    for (let left = count; left > 0; left -= 100) {
      const commands = Array.from({ length: Math.min(left, 100) }, () => this.command());
      await Promise.all(commands.map(([name, ...args]) => run(name, ...args)));
    }
  }

  /** The markers that a client can still read, sorted. */
  async kept(run: Run): Promise<string[]> {
    const read = async ([key, kind]: [string, Kind]): Promise<string[]> => {
      const [name, ...args] = kind[2](key);
      const exists = (await run("EXISTS", key)).includes("1");
      return exists ? markersIn(key + (await run(name, ...args))) : [];
    };
    return [...new Set((await Promise.all([...this.names].map(read))).flat())].sort();
  }

  /** Decrypts every record of an in-memory disk, live or dead, and every log entry. */
  foundOn(disk: MemoryDisk, directory = "data"): Promise<Found> {
    return this.found(disk.contents(), directory);
  }

  /** The same for every base and every entry of a backup. */
  async foundInBackup(objects: ObjectStore): Promise<Found> {
    const files = new Map<string, Buffer>();
    for (const { name } of await objects.list(""))
      files.set(`backup/${name}`, (await objects.get(name)) as Buffer);
    return this.found(files, "backup", "--backup");
  }

  private async found(
    files: ReadonlyMap<string, Buffer>,
    directory: string,
    ...flags: string[]
  ): Promise<Found> {
    const folder = temporaryFolder();
    for (const [path, bytes] of files) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), bytes);
    }
    writeKek(join(folder, "kek"), kekBytes);
    writeFileSync(join(folder, "names"), [...this.names.keys()].join("\n"));
    const args = [
      join(root, "test/security/decrypt.py"),
      "kek",
      directory,
      "--records",
      "--guess",
      "names",
      ...flags,
    ];
    const { stdout } = await promisify(execFile)(python, args, { cwd: folder, maxBuffer: 1 << 28 });
    return { markers: [...new Set(markersIn(stdout))].sort(), text: stdout };
  }
}
