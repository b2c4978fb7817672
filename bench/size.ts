/**
 * Measures what a large database costs: memory, disk space, stalls, and the time for a restart and
 * for a copy to a new machine. The servers run one after another, because each needs most of the
 * machine's memory. README.md in this folder explains the figures.
 * @module
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { fill, keyName } from "./load.ts";
import { ChildServer, condaProgram, diskBytes, programIn } from "./servers.ts";

interface SizeOptions {
  readonly keys: number;
  readonly valueBytes: number;
  /** The size of the small cache. */
  readonly cacheBytes: string;
  /** Some of `sizeSteps`. */
  readonly steps: readonly string[];
  readonly beside: readonly string[];
  readonly hasValkey: boolean;
  /** The first of 20 ports. */
  readonly port: number;
}

export const sizeSteps = ["cached", "scan", "expiry", "copy"];

const host = "127.0.0.1";
const mib = 2 ** 20;
const probeMs = 20;
const settleMs = 2500;
const stuckMsMax = 300_000;
const visitedKeysMax = 1_000_000;

/** The measurements that are the same for all servers. */
abstract class Trial {
  readonly name: string;
  readonly figures = new Map<string, number>();
  protected readonly options: SizeOptions;
  protected readonly folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  protected server!: ChildServer;
  private client: Redis | undefined;
  private readonly started: ChildServer[] = [];

  constructor(name: string, options: SizeOptions) {
    this.name = name;
    this.options = options;
  }

  protected abstract commandOf(isCached: boolean): string[];
  /** Prepares the running server for a copy. @returns the command of the second machine. */
  protected abstract prepareCopy(): Promise<string[]>;

  async run(): Promise<void> {
    const { steps } = this.options;
    try {
      await this.load(steps.includes("cached"));
      if (steps.includes("cached")) await this.warmUp();
      await this.crash();
      if (steps.includes("scan")) await this.measure("SCAN", () => this.scan());
      if (steps.includes("expiry")) await this.expire();
      if (steps.includes("copy")) await this.copy();
    } catch (error) {
      // The figures so far, and those of the other servers, are still of use.
      console.error(`${this.name} has failed: ${(error as Error).stack}`);
      process.exitCode = 1;
    } finally {
      this.client?.disconnect();
      for (const server of this.started.toReversed()) await server.stop();
      rmSync(this.folder, { recursive: true, force: true });
    }
  }

  protected dataOf(machine: number): string {
    return join(this.folder, `data-${machine}`);
  }

  protected portOf(machine: number): number {
    return this.options.port + 10 * machine;
  }

  private note(row: string, value: number): void {
    this.figures.set(row, value);
    console.error(`  ${this.name}: ${row}: ${cellOf(value)}`);
  }

  private connect(): Redis {
    return new Redis({ host, port: this.server.port, retryStrategy: () => null });
  }

  private get redis(): Redis {
    this.client ??= this.connect();
    return this.client;
  }

  private async info(section: string, field: string): Promise<number> {
    return Number(
      new RegExp(`^${field}:(\\d+)`, "m").exec(await this.redis.info(section))?.[1] ?? 0,
    );
  }

  /** Starts the server to which later requests go. @returns the seconds until it serves data. */
  protected async start(command: readonly string[], machine = 0): Promise<number> {
    this.client?.disconnect();
    this.client = undefined;
    this.server = new ChildServer(this.name, this.portOf(machine), command);
    this.server.probe = "DBSIZE\r\n";
    this.server.readyMsMax += (this.options.keys * (this.options.valueBytes + 500)) / 5000;
    this.started.push(this.server);
    return (await this.server.start()) / 1000;
  }

  /** Waits until the files and the cache have stopped changing. */
  protected async settle(): Promise<void> {
    for (let last = ""; ; await sleep(settleMs)) {
      const sizes = [diskBytes(this.dataOf(0)), await this.info("memory", "resident_bytes")];
      const now = sizes.map((bytes) => Math.round(bytes / mib)).join();
      if (now === last && !(await this.info("persistence", "aof_rewrite_in_progress"))) return;
      last = now;
    }
  }

  /** A stall is the CPU time that the main thread uses while one PING waits. */
  private async measure(step: string, work: () => Promise<unknown>): Promise<void> {
    const { server } = this;
    const probe = this.connect();
    let stallMs = 0;
    let isOver = false;
    const watch = async (): Promise<void> => {
      for (; !isOver; await sleep(probeMs)) {
        const beforeMs = server.mainThreadMs();
        await probe.ping();
        stallMs = Math.max(stallMs, server.mainThreadMs() - beforeMs);
      }
    };
    await probe.ping();
    const before = server.cpuSeconds();
    const working = work().finally(() => (isOver = true));
    await Promise.all([working, watch()]).finally(() => probe.disconnect());
    this.note(`${step}: CPU s`, server.cpuSeconds() - before);
    this.note(`${step}: longest stall, CPU ms`, stallMs);
  }

  /** Unlike DBSIZE, INFO is never forwarded to the leader. */
  private async requireAllKeys(): Promise<void> {
    const info = await this.redis.info("keyspace");
    if (!info.includes(`db0:keys=${this.options.keys},`)) throw new Error(`it lacks keys: ${info}`);
  }

  private async load(isCached: boolean): Promise<void> {
    const { keys, valueBytes } = this.options;
    await this.start(this.commandOf(isCached));
    const emptyBytes = this.server.rssBytes();
    await this.measure("growth", async () => {
      const seconds = await fill(this.server.port, keys, valueBytes, ["EX", "864000"]);
      this.note("growth: elapsed s", seconds);
      await this.settle();
    });
    this.note("growth: peak memory, MiB", this.server.peakBytes() / mib);
    if (isCached)
      this.note("memory per cached key, bytes", (this.server.rssBytes() - emptyBytes) / keys);
    this.note("disk, MiB", diskBytes(this.dataOf(0)) / mib);
    this.note("disk per key, bytes", diskBytes(this.dataOf(0)) / keys);
  }

  private async warmUp(): Promise<void> {
    await this.server.stop();
    this.note("clean restart: elapsed s", await this.start(this.commandOf(true)));
    await this.measure("warm-up", () => this.settle());
    this.note("clean restart until warm: CPU s", this.server.cpuSeconds());
    this.note("memory when warm, MiB", this.server.rssBytes() / mib);
  }

  /** From here on, Strongroom has the small cache. */
  private async crash(): Promise<void> {
    await this.server.kill();
    this.note("restart after a kill: elapsed s", await this.start(this.commandOf(false)));
    this.note("restart after a kill: CPU s", this.server.cpuSeconds());
    const peakBytes = this.server.peakBytes();
    await this.requireAllKeys();
    await this.settle();
    this.note("peak memory of the start, MiB", peakBytes / mib);
    this.note("memory with an empty cache, MiB", this.server.rssBytes() / mib);
    await this.measure("reads", () => this.read());
    this.note("memory of serving, MiB", this.server.rssBytes() / mib);
    this.note("peak memory of the start, to that of serving", peakBytes / this.server.rssBytes());
    const indexBytes = await this.info("memory", "index_bytes");
    if (indexBytes > 0) this.note("index per key, bytes", indexBytes / this.options.keys);
  }

  /** Reads keys from all parts of the database, which fills the small cache. */
  private async read(): Promise<void> {
    const { keys } = this.options;
    const stride = Math.ceil(keys / visitedKeysMax);
    for (let next = 0; next < keys;) {
      const names: string[] = [];
      for (; names.length < 1000 && next < keys; next += stride) names.push(keyName(next));
      if ((await this.redis.mgetBuffer(names)).includes(null)) throw new Error("it lacks keys");
    }
  }

  private async scan(): Promise<void> {
    let cursor = "0";
    for (let seen = 0; seen < visitedKeysMax;) {
      const [next, keys] = await this.redis.scan(cursor, "COUNT", 1000);
      if (next === "0") return;
      cursor = next;
      seen += keys.length;
    }
  }

  /** The keys have their own database, because Valkey tolerates a tenth of expired keys. */
  private async expire(): Promise<void> {
    const count = Math.ceil(this.options.keys / 10);
    const write = (...ttl: string[]) =>
      fill(this.server.port, count, this.options.valueBytes, ttl, 1);
    const seconds = await write("EX", "864000");
    const expiryMs = Date.now() + Math.round(2000 * seconds) + 4000;
    await write("PXAT", String(expiryMs));
    if (Date.now() > expiryMs) console.error("  some keys have expired before the measurement");
    await this.redis.select(1);
    await sleep(Math.max(0, expiryMs - Date.now() - 300));
    await this.measure("expiry of a tenth", async () => {
      let changedMs = Date.now();
      for (let left = count; left > count / 100; await sleep(200)) {
        const now = await this.redis.dbsize();
        if (now < left) changedMs = Date.now();
        if (Date.now() - changedMs > stuckMsMax) throw new Error(`${now} keys do not expire`);
        left = now;
      }
    });
    await this.redis.select(0);
  }

  private async copy(): Promise<void> {
    this.note("copy: elapsed s", await this.start(await this.prepareCopy(), 1));
    this.note("copy: CPU s of the new machine", this.server.cpuSeconds());
    await this.requireAllKeys();
  }
}

class ValkeyTrial extends Trial {
  protected commandOf(_isCached: boolean, machine = 0): string[] {
    mkdirSync(this.dataOf(machine), { recursive: true });
    return [
      condaProgram("valkey-server"),
      ...["--port", String(this.portOf(machine)), "--bind", host, "--dir", this.dataOf(machine)],
      ...["--appendonly", "yes", "--appendfsync", "always", "--save", ""],
      ...["--repl-diskless-sync-delay", "0", "--replica-serve-stale-data", "no"],
      ...["--shutdown-on-sigterm", "force"],
    ];
  }

  protected async prepareCopy(): Promise<string[]> {
    return [...this.commandOf(true, 1), "--replicaof", host, String(this.portOf(0))];
  }
}

class StrongroomTrial extends Trial {
  private readonly program: string[];
  private readonly kek = join(this.folder, "kek");

  constructor(name: string, options: SizeOptions, checkout?: string) {
    super(name, options);
    this.program = programIn(this.folder, checkout);
    writeFileSync(this.kek, randomBytes(32), { mode: 0o600 });
  }

  protected commandOf(isCached: boolean, machine = 0, verb = ["serve"]): string[] {
    const { keys, valueBytes, cacheBytes } = this.options;
    const large = `${Math.ceil((keys * (1.25 * valueBytes + 250)) / mib) + 768}mb`;
    const port = this.portOf(machine);
    return [
      ...this.program,
      ...verb,
      ...["--port", String(port), "--admin-port", String(port + 1), "--bind", host],
      ...["--data-dir", this.dataOf(machine), "--kek", `file:${this.kek}`],
      ...["--cache-bytes", isCached ? large : cacheBytes, "--log-level", "error"],
    ];
  }

  private machineOf(machine: number, ...verb: string[]): string[] {
    const flags = ["--announce", host, "--peer-port", String(this.portOf(machine) + 2)];
    flags.push("--etcd-program", join(import.meta.dirname, "../.etcd/etcd"));
    return this.commandOf(false, machine, ["cluster", ...verb, ...flags]);
  }

  protected async prepareCopy(): Promise<string[]> {
    await this.server.stop();
    await this.start(this.machineOf(0, "init"));
    await this.settle();
    const [program, ...words] = [...this.program, "cluster", "token", "--data-dir", this.dataOf(0)];
    const token = String(execFileSync(program, words, { stdio: "pipe" })).trim();
    return this.machineOf(1, "join", token);
  }
}

function cellOf(value = Number.NaN): string {
  if (!Number.isFinite(value)) return "";
  return value < 100 ? value.toFixed(2) : Math.round(value).toLocaleString("en");
}

export async function compareSize(options: SizeOptions): Promise<void> {
  if (!options.steps.every((step) => sizeSteps.includes(step)))
    throw new Error(`--load must be one of ${sizeSteps.join(", ")}`);
  const ours = new StrongroomTrial("strongroom", options);
  const others = [
    ...(options.hasValkey ? [new ValkeyTrial("Valkey", options)] : []),
    ...options.beside.map((path) => new StrongroomTrial(basename(path), options, path)),
  ];
  for (const trial of [ours, ...others]) await trial.run();
  const print = (title: string, cells: readonly string[]): void =>
    console.log(title.padEnd(46) + cells.map((cell) => cell.padStart(11)).join(""));
  const title = `${options.keys.toLocaleString("en")} keys of ${options.valueBytes} bytes`;
  print(title, [ours.name, ...others.flatMap(({ name }) => [name, "ratio"])]);
  for (const [row, value] of ours.figures) {
    const theirs = others.map(({ figures }) => figures.get(row) ?? Number.NaN);
    print(row, [value, ...theirs.flatMap((one) => [one, value / one])].map(cellOf));
  }
}
