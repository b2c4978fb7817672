/**
 * Runs the node or the cluster of a soak test, with a backup, key rotation and erasure, and
 * measures the resources that its processes use.
 * @module
 */

import { execFile } from "node:child_process";
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { memoryOf } from "../../bench/servers.ts";
import { flagsOf, keyFile } from "../../scripts/cluster/nodes.ts";
import type { NodeDirectories } from "../../scripts/cluster/ready.ts";
import { makeCertificate } from "../../src/platform/testing/certificate.ts";
import { childOf } from "../support/children.ts";
import { Process } from "../support/process.ts";
import { commandOf, failureTimeout, placeOf, untilReady } from "../support/program.ts";

/** `own-etcd` is a cluster made by `cluster init`, whose clients use TLS. */
export type Kind = "node" | "cluster" | "own-etcd";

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
  /** The options for clients, if they must use TLS. */
  tls: { readonly ca: string } | undefined;
  private readonly folder: string;
  private readonly children: Process[] = [];
  private readonly stopping = new AbortController();
  private processes: ProcessRow[] = [];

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
    const ports = flagsOf({ port: this.port, "sqs-port": this.sqsPort });
    const node = commandOf(["serve", ...this.placeOf(1), "--default-key-file", "--admin-port=0"]);
    const cluster = ["sh", join(scripts, "cluster.sh"), "--data-dir", folder];
    if (this.kind === "own-etcd") await this.startMachines(periodS);
    else await this.launch([...(this.kind === "node" ? node : cluster), ...ports], periodS);
    const numbers = this.kind === "node" ? [1] : [1, 2, 3];
    await untilReady(...numbers.map((n) => this.directoriesOf(n)));
    this.processes = this.findProcesses();
  }

  private async startMachines(periodS: number): Promise<void> {
    const { cert, ...files } = makeCertificate(this.folder);
    this.tls = { ca: cert };
    for (const n of [0, 1, 2]) {
      const verb = n === 0 ? ["init"] : ["join", await this.command("cluster", "token")];
      const flags = flagsOf({
        announce: `127.0.0.1:${this.port + n}`,
        port: 0,
        "admin-port": 0,
        "peer-port": this.port + 100 + 5 * n,
        "tls-port": this.port + n,
        "sqs-tls-port": this.sqsPort + n,
        "tls-cert": files.caFile,
        "tls-key": files.keyFile,
        kek: `file:${keyFile(this.folder)}`,
      });
      const command = commandOf(["cluster", ...verb, ...this.placeOf(n + 1), ...flags]);
      await this.launch(command, periodS, "From now on");
    }
  }

  private async launch(command: string[], periodS: number, lastLine = "is ready"): Promise<void> {
    const { folder } = this;
    const flags = ["--backup", join(folder, "backup"), "--backup-keep", `${periodS}s`];
    const environment = {
      HOME: folder,
      STRONGROOM_ROTATE_AFTER: `${periodS}s`,
      // Counting the objects must not cause a failover.
      STRONGROOM_FAILURE_TIMEOUT: failureTimeout,
      SOAK_FOLDER: folder,
      NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, "live-objects.cjs"))}`,
    };
    const log = join(folder, `process-${this.children.length + 1}.log`);
    const child = new Process([...command, ...flags], { environment, log });
    this.children.push(child);
    await child.untilPrinted(lastLine);
  }

  private directoriesOf(n: number): NodeDirectories {
    const { folder } = this;
    return { dataDir: join(folder, `node-${n}`), stateDir: join(folder, `state/node-${n}`) };
  }

  private placeOf(n: number): string[] {
    return placeOf(this.directoriesOf(n));
  }

  /** Runs a command for the first node. @returns its output. @throws unless it succeeds. */
  async command(...words: string[]): Promise<string> {
    const [shell, ...argv] = commandOf([...words, ...this.placeOf(1)]);
    return (await promisify(execFile)(shell, argv, { signal: this.stopping.signal })).stdout.trim();
  }

  private findProcesses(): ProcessRow[] {
    const { folder } = this;
    if (this.kind === "cluster")
      return JSON.parse(readFileSync(join(folder, "cluster.json"), "utf8")).processes;
    return this.children.flatMap(({ child }, n) => {
      const pid = child.pid as number;
      const dataDir = join(folder, `node-${n + 1}`);
      if (this.kind === "node") return [{ kind: "node", pid, dataDir }];
      const [ofEtcd] = globSync(`${dataDir}-etcd/member-*`);
      return [
        { kind: "supervisor", pid, dataDir },
        { kind: "node", pid: childOf(pid, "node"), dataDir },
        { kind: "etcd", pid: childOf(pid, "etcd"), dataDir: ofEtcd },
      ];
    });
  }

  /**
   * The highest figures among the processes, by the names of their charts. Live objects are added
   * up, so that the leader cannot hide a leak in a follower.
   * @throws if a process has exited, because a restart would hide a leak.
   */
  resources(): Record<string, number> {
    const { processes } = this;
    if (processes.some(({ pid }) => !existsSync(`/proc/${pid}`)))
      throw new Error(`a process of ${this.kind} has exited`);
    const most = (kind: string, of: (row: ProcessRow) => number): number =>
      Math.max(...processes.filter((row) => row.kind === kind).map(of));
    const memory = ({ pid }: ProcessRow): number => memoryOf(pid, "VmRSS") / mebibyte;
    const etcdFile = ({ dataDir }: ProcessRow): number => bytesIn(join(dataDir, "member/snap/db"));
    const live = ({ pid }: ProcessRow): { objects: number; promises: number } =>
      JSON.parse(readFileSync(join(this.folder, `live-objects-${pid}.json`), "utf8"));
    const descriptors = ({ pid }: ProcessRow): number => readdirSync(`/proc/${pid}/fd`).length;
    const counts = processes.filter(({ kind }) => kind !== "etcd").map(live);
    return {
      "Memory (MiB)": most("node", memory),
      "Live objects": counts.reduce((sum, { objects }) => sum + objects, 0),
      "Live promises": counts.reduce((sum, { promises }) => sum + promises, 0),
      "File descriptors": most("node", descriptors),
      "Data directory (MiB)": most("node", ({ dataDir }) => bytesIn(dataDir)) / mebibyte,
      "Backup (MiB)": bytesIn(join(this.folder, "backup")) / mebibyte,
      ...(this.kind !== "node" && {
        "etcd memory (MiB)": most("etcd", memory),
        "etcd database (MiB)": most("etcd", etcdFile) / mebibyte,
      }),
      ...(this.kind === "own-etcd" && {
        "etcd directory (MiB)": most("etcd", ({ dataDir }) => bytesIn(dataDir)) / mebibyte,
        "Supervisor memory (MiB)": most("supervisor", memory),
        "Supervisor descriptors": most("supervisor", descriptors),
      }),
    };
  }

  async stop(): Promise<void> {
    this.stopping.abort();
    await Promise.all(this.children.map((child) => child.stop()));
  }
}
