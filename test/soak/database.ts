/**
 * Runs the node or the cluster of a soak test, with a backup, key rotation and erasure, and
 * measures the resources that its processes use.
 * @module
 */
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { memoryOf } from "../../bench/servers.ts";

export type Kind = "node" | "cluster";

interface ProcessRow {
  readonly kind: string;
  readonly pid: number;
  readonly dataDir: string;
}

const scripts = join(import.meta.dirname, "../../scripts");
const mebibyte = 2 ** 20;

/** Files may disappear while they are counted. */
function bytesIn(path: string): number {
  const status = statSync(path, { throwIfNoEntry: false });
  if (status?.isDirectory() !== true) return status?.size ?? 0;
  try {
    return readdirSync(path).reduce((sum, name) => sum + bytesIn(join(path, name)), 0);
  } catch {
    return 0;
  }
}

export class Database {
  readonly kind: Kind;
  readonly port: number;
  readonly sqsPort: number;
  private readonly folder: string;
  private child: ChildProcess | null = null;
  private readonly stopping = new AbortController();
  private initialPids = "";

  /** @param port - The first of about 120 ports that a cluster uses. */
  constructor(kind: Kind, folder: string, port: number) {
    this.kind = kind;
    this.port = port;
    this.sqsPort = port + 50;
    this.folder = folder;
  }

  /** @param periodS - The time between key rotations, and the retention of the backup. */
  async start(periodS: number): Promise<void> {
    const { folder } = this;
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    const flags = [
      ...["--port", String(this.port), "--sqs-port", String(this.sqsPort)],
      ...["--backup", join(folder, "backup"), "--backup-keep", `${periodS}s`],
    ];
    const node = ["serve", ...this.place, "--default-key-file", "--admin-port", "0"];
    const command =
      this.kind === "node"
        ? [join(scripts, "strongroom.sh"), ...node]
        : [join(scripts, "cluster.sh"), "--data-dir", folder];
    const env = {
      ...process.env,
      HOME: folder,
      STRONGROOM_ROTATE_AFTER: `${periodS}s`,
      // Counting the objects must not cause a failover.
      ...(this.kind === "cluster" && { STRONGROOM_FAILURE_TIMEOUT: "10s" }),
      SOAK_FOLDER: folder,
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, "live-objects.cjs"))}`,
    };
    const child = spawn("sh", [...command, ...flags], { env, stdio: ["ignore", "pipe", "pipe"] });
    this.child = child;
    let output = "";
    await new Promise<void>((resolve, reject) => {
      child.stderr.on("data", (text) => (output = `${output}${text}`.slice(-10_000)));
      child.stdout.on("data", (text) => String(text).includes("is ready") && resolve());
      child.once("exit", () => reject(new Error(`the ${this.kind} did not start:\n${output}`)));
    });
    this.initialPids = this.pids;
  }

  private get place(): string[] {
    const state = join(this.folder, "state/node-1");
    return ["--data-dir", join(this.folder, "node-1"), "--state-dir", state];
  }

  /** Runs a command of `strongroom` for the first node. @throws unless it succeeds. */
  async command(...words: string[]): Promise<void> {
    await promisify(execFile)("sh", [join(scripts, "strongroom.sh"), ...words, ...this.place], {
      signal: this.stopping.signal,
    });
  }

  private get processes(): ProcessRow[] {
    const { folder, child } = this;
    if (this.kind === "cluster")
      return JSON.parse(readFileSync(join(folder, "cluster.json"), "utf8")).processes;
    return [{ kind: "node", pid: child?.pid as number, dataDir: join(folder, "node-1") }];
  }

  private get pids(): string {
    return String(this.processes.map(({ pid }) => pid));
  }

  /**
   * The highest figures among the processes, by the names of their charts. Live objects are added
   * up, so that the leader cannot hide a leak in a follower.
   * @throws if a process has exited, because a restart would hide a leak.
   */
  resources(): Record<string, number> {
    if (this.pids !== this.initialPids) throw new Error(`a process of the ${this.kind} has exited`);
    const most = (kind: string, of: (row: ProcessRow) => number): number =>
      Math.max(...this.processes.filter((row) => row.kind === kind).map(of));
    const memory = ({ pid }: ProcessRow): number => memoryOf(pid, "VmRSS") / mebibyte;
    const etcdFile = ({ dataDir }: ProcessRow): number => bytesIn(join(dataDir, "member/snap/db"));
    const live = ({ pid }: ProcessRow): { objects: number; promises: number } =>
      JSON.parse(readFileSync(join(this.folder, `live-objects-${pid}.json`), "utf8"));
    const counts = this.processes.filter(({ kind }) => kind === "node").map(live);
    return {
      "Memory (MiB)": most("node", memory),
      "Live objects": counts.reduce((sum, { objects }) => sum + objects, 0),
      "Live promises": counts.reduce((sum, { promises }) => sum + promises, 0),
      "File descriptors": most("node", ({ pid }) => readdirSync(`/proc/${pid}/fd`).length),
      "Data directory (MiB)": most("node", ({ dataDir }) => bytesIn(dataDir)) / mebibyte,
      "Backup (MiB)": bytesIn(join(this.folder, "backup")) / mebibyte,
      ...(this.kind === "cluster" && {
        "etcd memory (MiB)": most("etcd", memory),
        "etcd database (MiB)": most("etcd", etcdFile) / mebibyte,
      }),
    };
  }

  async stop(): Promise<void> {
    const { child } = this;
    this.stopping.abort();
    if (child === null || child.exitCode !== null || child.signalCode !== null) return;
    child.kill("SIGTERM");
    await once(child, "exit");
  }
}
