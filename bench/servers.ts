/**
 * Runs the servers of a comparison as child processes, with the same durability.
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { connect, createServer } from "node:net";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { EtcdMembers } from "../scripts/cluster/etcd.ts";

/** This checkout. */
export const root = new URL("..", import.meta.url).pathname;
const healthRequest = "GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n";

/** A server that uses at most this share of a CPU has no background work. */
const quietShare = 0.05;
/** Number of consecutive checks below that share, because background work may pause. */
const quietLooks = 6;
const lookMs = 250;
const quietLooksMax = 240;
/** proc_pid_stat(5): unit of CPU times, the same on every machine that Node supports. */
export const ticksPerSecond = 100;

export interface Server {
  readonly name: string;
  readonly port: number;
  /** Valid while it runs. */
  readonly pid: number;
  start(): Promise<number>;
  /** Shuts the server down cleanly. */
  stop(): Promise<void>;
  kill(): Promise<void>;
  /** CPU time of the server and its children so far. */
  cpuSeconds(): number;
  /** CPU time of its main thread so far, to the microsecond. */
  mainThreadMs(): number;
  /** The bytes that it has written to the disk so far, according to proc_pid_io(5). */
  writtenBytes(): number;
  rssBytes(): number;
  /** Its peak memory use. */
  peakBytes(): number;
  /** Resolves when the server's background work is finished, or after one minute. */
  quiet(): Promise<void>;
}

export function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const probe = createServer();
    probe.on("error", reject);
    probe.listen(0, "127.0.0.1", () => {
      const { port } = probe.address() as { port: number };
      probe.close(() => resolve(port));
    });
  });
}

/** Returns the CPU time of a process and its children in seconds. */
function cpuSeconds(pid: number): number {
  let ticks = 0;
  for (const entry of readdirSync("/proc")) {
    if (!/^[0-9]+$/.test(entry)) continue;
    let stat: string;
    try {
      stat = readFileSync(`/proc/${entry}/stat`, "latin1");
    } catch {
      continue; // The process has exited in the meantime.
    }
    // The name may contain anything. After it: state, parent, …, utime and stime, and the
    // same two for the children that have exited.
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    if (Number(entry) === pid || Number(fields[1]) === pid)
      for (const field of fields.slice(11, 15)) ticks += Number(field);
  }
  return ticks / ticksPerSecond;
}

/** Returns true if the server at this port answers the probe with PONG or a number, or in HTTP. */
function answers(port: number, probe: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => socket.write(probe));
    const end = (is: boolean): void => {
      socket.destroy();
      resolve(is);
    };
    socket.once("data", (data) => end(/^(\+PONG|:|HTTP)/.test(data.toString("latin1"))));
    socket.once("error", () => end(false));
    socket.once("end", () => end(false));
    socket.setTimeout(2000, () => end(false));
  });
}

export class ChildServer implements Server {
  readonly name: string;
  readonly port: number;
  probe = "PING\r\n";
  readyMsMax = 120_000;
  /** Words before the command, such as `taskset 1`. They must not create another process. */
  launcher: readonly string[] = [];
  private readonly command: readonly string[];
  private child: ChildProcess | null = null;

  constructor(name: string, port: number, command: readonly string[]) {
    this.name = name;
    this.port = port;
    this.command = command;
  }

  get pid(): number {
    return this.child?.pid ?? -1;
  }

  /** @returns Milliseconds from the creation of the process to its first PONG. */
  async start(): Promise<number> {
    const [program = "", ...rest] = [...this.launcher, ...this.command];
    const begin = performance.now();
    this.child = spawn(program, rest, { stdio: ["ignore", "ignore", "inherit"] });
    while (!(await answers(this.port, this.probe))) {
      const hasEnded = this.child.exitCode !== null || this.child.signalCode !== null;
      if (performance.now() - begin > this.readyMsMax || hasEnded)
        throw new Error(`${this.name} did not start`);
      await sleep(Math.max(10, (performance.now() - begin) / 100));
    }
    return performance.now() - begin;
  }

  stop(): Promise<void> {
    return this.kill("SIGTERM");
  }

  async kill(signal: NodeJS.Signals = "SIGKILL"): Promise<void> {
    const { child } = this;
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    const gone = new Promise((resolve) => child.once("exit", resolve));
    child.kill(signal);
    await gone;
  }

  cpuSeconds(): number {
    return cpuSeconds(this.pid);
  }

  mainThreadMs(): number {
    return Number.parseInt(readFileSync(`/proc/${this.child?.pid}/schedstat`, "latin1"), 10) / 1e6;
  }

  async quiet(): Promise<void> {
    const { pid } = this.child ?? {};
    if (pid === undefined) return;
    let before = cpuSeconds(pid);
    for (let looks = 0, calm = 0; looks < quietLooksMax && calm < quietLooks; looks++) {
      await sleep(lookMs);
      const now = cpuSeconds(pid);
      const busy = now - before > (quietShare * lookMs) / 1000;
      calm = busy ? 0 : calm + 1;
      before = now;
    }
  }

  writtenBytes(): number {
    const counters = readFileSync(`/proc/${this.child?.pid}/io`, "latin1");
    return Number(/^write_bytes: (\d+)/m.exec(counters)?.[1]);
  }

  rssBytes(): number {
    return memoryOf(this.child?.pid, "VmRSS");
  }

  peakBytes(): number {
    return memoryOf(this.child?.pid, "VmHWM");
  }
}

/** The current, anonymous or peak resident memory of a process, in bytes: proc_pid_status(5). */
export function memoryOf(pid: number | undefined, field: "VmRSS" | "RssAnon" | "VmHWM"): number {
  const status = readFileSync(`/proc/${pid}/status`, "latin1");
  return Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1] ?? 0) * 1024;
}

/** The disk space of the files in a folder and its subfolders whose names end in `suffix`. */
export function diskBytes(folder: string, suffix = ""): number {
  const all = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const names = all.filter((name) => name.endsWith(suffix));
  const files = names.map((name) => statSync(join(folder, name), { throwIfNoEntry: false }));
  return files.reduce((sum, file) => sum + 512 * (file?.blocks ?? 0), 0);
}

/** The program's command line, with its state in `folder`. It is the same as for `npm start`. */
export function programIn(folder: string, checkout = root): string[] {
  const state = `STRONGROOM_STATE_DIR=${join(folder, "state")}`;
  return ["env", state, "sh", join(checkout, "scripts/strongroom.sh")];
}

/**
 * Creates a node of the checkout in `checkout` with data in `folder`, which must exist. Does not
 * start it.
 */
export async function makeOurs(
  name: string,
  folder: string,
  checkout = root,
  flags: readonly string[] = [],
  kekBytes = randomBytes(32),
): Promise<ChildServer> {
  const kek = join(folder, "kek");
  writeFileSync(kek, kekBytes, { mode: 0o600 });
  const port = await freePort();
  return new ChildServer(name, port, [
    ...programIn(folder, checkout),
    ...["serve", ...flags],
    ...["--port", String(port), "--bind", "127.0.0.1", "--data-dir", join(folder, "data")],
    ...["--kek", `file:${kek}`, "--log-level", "error"],
  ]);
}

/**
 * Creates a node of this checkout, and one of each other checkout. Does not start them.
 * @param flagsOf - Receives the folder and the number of each node.
 */
export async function makeNodes(
  folder: string,
  beside: readonly string[],
  flagsOf: (own: string, n: number) => readonly string[] = () => [],
): Promise<ChildServer[]> {
  const nodes: ChildServer[] = [];
  for (const [n, checkout] of [root, ...beside].entries()) {
    const own = mkdtempSync(join(folder, "node-"));
    const name = n === 0 ? "strongroom" : basename(checkout);
    nodes.push(await makeOurs(name, own, checkout, flagsOf(own, n)));
  }
  return nodes;
}

export async function makeRedis(
  name: string,
  folder: string,
  fsync: string,
  program: string,
  flags: readonly string[] = [],
): Promise<ChildServer> {
  mkdirSync(join(folder, name));
  const port = await freePort();
  return new ChildServer(name, port, [
    program,
    ...["--port", String(port), "--bind", "127.0.0.1", "--dir", join(folder, name)],
    ...["--appendonly", "yes", "--appendfsync", fsync, "--save", ""],
    ...flags,
  ]);
}

/** Creates the members of an etcd, which must be started together. */
export async function makeEtcd(folder: string, count: number): Promise<Server[]> {
  const ports = () => Promise.all(Array.from({ length: count }, freePort));
  const members = new EtcdMembers(folder, { etcd: await ports(), etcdPeers: await ports() });
  return members.services.map(({ name, port }, n) => {
    const server = new ChildServer(name, port, [...members.argvOf(n), "--log-level=fatal"]);
    server.probe = healthRequest;
    return server;
  });
}

/** The path of a program that `scripts/conda.sh` has installed. */
export function condaProgram(packageName: string, program = packageName): string {
  return join(root, ".conda", packageName, "bin", program);
}

/** `scripts/elasticmq.sh` downloads it. It keeps its messages in memory. */
export async function makeElasticMq(): Promise<Server> {
  const port = await freePort();
  const settings = [
    ...["rest-sqs.bind-hostname=127.0.0.1", `rest-sqs.bind-port=${port}`],
    ...["node-address.host=127.0.0.1", `node-address.port=${port}`, "rest-stats.enabled=false"],
  ];
  const main = ["-cp", join(root, ".elasticmq/lib/*"), "org.elasticmq.server.Main"];
  const command = ["java", ...settings.map((one) => `-D${one}`), ...main];
  const server = new ChildServer("ElasticMQ", port, command);
  server.probe = healthRequest;
  return server;
}

export interface CompareOptions {
  /** Other checkouts, whose nodes run beside this one's. */
  readonly beside: readonly string[];
  readonly rounds: number;
  /** Duration of one measurement. */
  readonly seconds: number;
  /** Names of the loads to run; empty: all. */
  readonly names: readonly string[];
}

export async function closeAll(servers: readonly Server[], folder: string): Promise<void> {
  for (const server of servers) await server.kill();
  rmSync(folder, { recursive: true, force: true });
}
