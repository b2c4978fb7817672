/**
 * Measures the CPU time per operation of 50 clients, on one node, on nodes of other checkouts and
 * on durable Valkey. Hazard: a server's cost depends on how many requests it finds at once, and
 * thus on the speed of its clients. The generator (drive.c) and all servers therefore share one
 * core, and none preempts another when it wakes. In each tick, all clients send and then all read,
 * so every server always finds a full batch.
 *
 * The servers take turns in short slices. Work between a server's slices does not count, because it
 * would grow with the number of servers.
 * @module
 */
import { execFileSync, spawn } from "node:child_process";
import { mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { type Command, id, random } from "./application-loads.ts";
import { makeCertificate } from "./deployment.ts";
import { clients } from "./load.ts";
import { applicationLoads, type LockstepLoad, otherLoads } from "./lockstep-loads.ts";
import { enterProduction, productionGreeting } from "./production.ts";
import { encode, RawClient } from "./raw-client.ts";
import {
  type ChildServer,
  closeAll,
  condaProgram,
  freePort,
  makeNodes,
  makeRedis,
} from "./servers.ts";
import { median } from "./statistics.ts";
import { meansOf, printHeader, printRow } from "./table.ts";
import { Threads } from "./threads.ts";

const sliceMs = 80;
/**
 * V8 compiles a load in its first second. That takes longer on a busy machine, so CPU time counts.
 */
const warmUpUs = 800_000;
const warmUpSlicesMin = 14;
const warmUpSlicesMax = 100;
const fillBatch = 500;

interface LockstepOptions {
  readonly beside: readonly string[];
  /** The names of the loads. Empty means those of applications. */
  readonly names: readonly string[];
  readonly keys: number;
  readonly pipeline: number;
  readonly slices: number;
  readonly hasTls: boolean;
  /** See production.ts. */
  readonly isProduction: boolean;
  /** Runs a closed loop on all cores instead, which also shows the throughput. */
  readonly isFree: boolean;
  /** Reports means, which include rare work such as a flush, instead of medians. */
  readonly isMean: boolean;
  /** Every sync of every server takes this much longer. */
  readonly syncUs: number;
  readonly cacheBytes: string | undefined;
}

/** The microseconds of the serving thread, of all threads, and of the wall clock. */
const measures = ["mainUs", "allUs", "wallUs"] as const;
type Times = Record<(typeof measures)[number], number>;
type Slice = Times & { readonly operations: number };

interface Rival {
  readonly server: ChildServer;
  readonly tlsPort: number;
  readonly isNode: boolean;
}

/** A generator, with its connections to one server. */
class Driver implements Disposable {
  private readonly name: string;
  private readonly threads: Threads;
  private readonly child;
  private readonly lines: AsyncIterator<string>;

  constructor(server: ChildServer, [program, ...args]: readonly string[]) {
    this.name = server.name;
    this.threads = new Threads(server.pid);
    this.child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    // A generator that has ended is reported by `slice`.
    this.child.stdin.on("error", () => this.child.kill());
    this.lines = createInterface(this.child.stdout)[Symbol.asyncIterator]();
  }

  async slice(): Promise<Slice> {
    const before = this.threads.clocks();
    this.child.stdin.write(`${sliceMs}\n`);
    const { done, value } = await this.lines.next();
    if (done) throw new Error(`the load failed on ${this.name}`);
    const [operations, wallNs] = value.split(" ").map(Number);
    return { ...this.threads.since(before), wallUs: wallNs / 1000, operations };
  }

  async warmUp(us: number): Promise<void> {
    for (let n = 0, leftUs = us; n < warmUpSlicesMax && (leftUs > 0 || n < warmUpSlicesMin); n++)
      leftUs -= (await this.slice()).mainUs;
  }

  [Symbol.dispose](): void {
    this.child.kill("SIGKILL");
  }
}

/** The words before a command that confine it to the last core that this process may use. */
function pinning({ isFree }: LockstepOptions): string[] {
  const core = /^Cpus_allowed_list:.*?(\d+)$/m.exec(readFileSync("/proc/self/status", "latin1"));
  return isFree ? [] : ["taskset", "--cpu-list", core?.[1] ?? "0", "chrt", "--batch", "0"];
}

function compile(source: string, output: string, ...flags: string[]): string {
  const usual = ["-std=c23", "-D_GNU_SOURCE", "-O2", "-Wall", "-Wextra", "-o", output];
  execFileSync("cc", [...usual, join(import.meta.dirname, source), ...flags], { stdio: "inherit" });
  return output;
}

async function makeRivals(folder: string, options: LockstepOptions): Promise<Rival[]> {
  const { certificate, key } = makeCertificate(folder);
  const { beside, cacheBytes, isProduction, syncUs } = options;
  const tlsPorts: number[] = [];
  for (let n = 0; n < beside.length + 2; n++) tlsPorts.push(await freePort());
  const nodes = await makeNodes(folder, beside, (own, n) => [
    ...["--tls-port", `${tlsPorts[n]}`, "--tls-cert", certificate, "--tls-key", key],
    ...(cacheBytes === undefined ? [] : ["--cache-bytes", cacheBytes]),
    ...(isProduction ? ["--backup", join(own, "backup")] : []),
  ]);
  const valkey = await makeRedis("Valkey", folder, "always", condaProgram("valkey-server"), [
    ...["--tls-port", `${tlsPorts.at(-1)}`, "--tls-auth-clients", "no"],
    ...["--tls-cert-file", certificate, "--tls-key-file", key],
  ]);
  const launcher = pinning(options);
  if (syncUs > 0) {
    const flags = ["-shared", "-fPIC", `-DSYNC_US=${syncUs}`];
    launcher.push("env", `LD_PRELOAD=${compile("slow-sync.c", join(folder, "slow.so"), ...flags)}`);
  }
  return [...nodes, valkey].map((server, n) => {
    server.launcher = launcher;
    return { server, tlsPort: tlsPorts[n], isNode: server !== valkey };
  });
}

/** Most servers in use have been restarted with data, and may differ from new ones. */
async function startTwice(server: ChildServer): Promise<void> {
  await server.start();
  using client = await RawClient.connect(server.port);
  await client.run(["SET", "app:first", 1]);
  await server.stop();
  await server.start();
}

async function fill({ port }: ChildServer, before: Command | undefined, keys: number) {
  using client = await RawClient.connect(port);
  await client.run(["FLUSHALL"]);
  if (before === undefined) return;
  const numbered = (key: number): string[] => {
    const digits = String(key).padStart(id.length, "0");
    return before.map((word) => word.replace(id, digits).replace(random, digits));
  };
  for (let first = 0; first < keys; first += fillBatch) {
    const length = Math.min(fillBatch, keys - first);
    await client.run(...Array.from({ length }, (_, n) => numbered(first + n)));
  }
}

/** The generator's file. */
function fileOf({ choices }: LockstepLoad, { isProduction }: LockstepOptions): Buffer {
  const greeting = [isProduction ? productionGreeting : ["PING"]];
  const parts = [greeting, ...choices].flatMap((commands) => {
    const bytes = encode(commands);
    return [Buffer.from(`${commands.length} ${bytes.length}\n`), bytes];
  });
  return Buffer.concat(parts);
}

function perOperation(slices: readonly Slice[], { isMean }: LockstepOptions): Times {
  const sum = (field: keyof Slice) => slices.reduce((total, slice) => total + slice[field], 0);
  const [mainUs, allUs, wallUs] = measures.map((field) =>
    isMean
      ? sum(field) / sum("operations")
      : median(slices.map((slice) => slice[field] / slice.operations)),
  );
  return { mainUs, allUs, wallUs };
}

/** @returns the times of each server for one operation. */
async function measure(
  rivals: readonly Rival[],
  folder: string,
  load: LockstepLoad,
  options: LockstepOptions,
): Promise<Times[]> {
  const { hasTls, isFree, keys, pipeline } = options;
  const file = join(folder, "load");
  writeFileSync(file, fileOf(load, options));
  for (const { server } of rivals) await fill(server, load.before, keys);
  using held = new DisposableStack();
  const turns = rivals.map(({ server, tlsPort, isNode }) => {
    const link = hasTls ? [tlsPort, "tls"] : [server.port, "plain"];
    const args = [...link, isFree ? "free" : "lockstep", clients, pipeline, keys, file];
    const command = [...pinning(options), join(folder, "drive"), ...args.map(String)];
    return { driver: held.use(new Driver(server, command)), isNode, slices: [] as Slice[] };
  });
  for (const { driver, isNode } of turns) await driver.warmUp(isNode ? warmUpUs : 0);
  for (let round = 0; round < options.slices; round++) {
    // A server may still be busy after its slice, so the order is random.
    const order = turns.map((turn) => ({ turn, rank: Math.random() }));
    for (const { turn } of order.sort((one, other) => one.rank - other.rank))
      turn.slices.push(await turn.driver.slice());
  }
  return turns.map(({ slices }) => perOperation(slices, options));
}

function chosenLoads({ names }: LockstepOptions): readonly LockstepLoad[] {
  const all = [...applicationLoads, ...otherLoads];
  const named = names.map((name) => {
    const load = all.find((one) => one.name === name);
    if (load === undefined)
      throw new Error(`--load must be one of ${all.map((one) => one.name).join(", ")}`);
    return load;
  });
  return named.length === 0 ? applicationLoads : named;
}

export async function lockstep(options: LockstepOptions): Promise<void> {
  const loads = chosenLoads(options);
  const labels = { mainUs: "serving thread", allUs: "all threads", wallUs: "elapsed" };
  const shown = options.isFree ? measures : measures.slice(0, 2);
  const print = (name: string, timesOf: (field: keyof Times) => number[]): void => {
    for (const field of shown)
      printRow((field === shown[0] ? name : "").padEnd(30) + labels[field], timesOf(field));
  };
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const rivals: Rival[] = [];
  try {
    using workers = new DisposableStack();
    compile("drive.c", join(folder, "drive"), "-lssl", "-lcrypto");
    rivals.push(...(await makeRivals(folder, options)));
    for (const { server } of rivals) {
      await startTwice(server);
      if (options.isProduction) workers.defer(await enterProduction(server.port));
    }
    const names = rivals.map(({ server }) => server.name);
    printHeader(`µs per operation, in pipelines of ${options.pipeline}`, names);
    const rows: Times[][] = [];
    for (const load of loads) {
      const row = await measure(rivals, folder, load, options);
      print(load.name, (field) => row.map((times) => times[field]));
      rows.push(row);
    }
    print("geometric mean", (field) => meansOf(rows.map((row) => row.map((one) => one[field]))));
  } finally {
    const servers = rivals.map(({ server }) => server);
    await closeAll(servers, folder);
  }
}
