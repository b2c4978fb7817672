/**
 * Runs processes, and restarts them when they die. Lists them in `cluster.json`, so that tools can
 * find, kill and pause them.
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

const restartMs = 200;
/** Longer than a node takes to stop cleanly. */
const stopMsMax = 20_000;

export interface Service {
  readonly kind: "node" | "etcd";
  readonly name: string;
  /** For clients. */
  readonly port: number;
  readonly dataDir: string;
  /** Called before each start. @returns program and arguments. */
  command(): Promise<readonly string[]>;
}

export interface Started {
  readonly child: ChildProcess;
  readonly ended: Promise<void>;
}

interface Row {
  readonly kind: string;
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  readonly dataDir: string;
}

export class Supervisor {
  private readonly directory: string;
  private readonly running = new Map<Omit<Service, "command">, ChildProcess>();
  private stopping = false;

  /** @param directory - For `cluster.json` and the logs. */
  constructor(directory: string) {
    this.directory = directory;
  }

  private get file(): string {
    return join(this.directory, "cluster.json");
  }

  /** Terminates processes that an earlier supervisor left behind when it was killed. */
  async endOrphans(): Promise<void> {
    for (const { pid, dataDir } of this.listed())
      while (ownsDirectory(pid, dataDir)) {
        process.kill(pid, "SIGKILL");
        await delay(10);
      }
    this.list();
  }

  private listed(): readonly Row[] {
    try {
      return (JSON.parse(readFileSync(this.file, "utf8")) as { processes: Row[] }).processes;
    } catch {
      return [];
    }
  }

  /** Writes the file atomically, so that a reader never sees a partial file. */
  private list(): void {
    const processes = [...this.running].map(
      ([{ kind, name, port, dataDir }, child]): Row => ({
        kind,
        name,
        pid: child.pid as number,
        port,
        dataDir,
      }),
    );
    writeFileSync(`${this.file}.new`, `${JSON.stringify({ processes }, null, 2)}\n`);
    renameSync(`${this.file}.new`, this.file);
  }

  /** Runs a service until `stop`. */
  async run(service: Service): Promise<void> {
    while (!this.stopping) {
      const argv = await service.command();
      if (this.stopping) return;
      await this.once(service, argv).ended;
      if (!this.stopping) await delay(restartMs);
    }
  }

  /** Starts a process for a service, and does not restart it. */
  once(service: Omit<Service, "command">, [program, ...args]: readonly string[]): Started {
    const log = openSync(join(this.directory, `${service.name}.log`), "a");
    const child = spawn(program, args, { stdio: ["ignore", log, log] });
    closeSync(log);
    const ended = new Promise<void>((resolve) => {
      child.once("exit", () => resolve());
      child.once("error", () => resolve());
    });
    if (child.pid !== undefined) {
      this.running.set(service, child);
      this.list();
    }
    return { child, ended: ended.then(() => void this.running.delete(service)) };
  }

  /** Stops the nodes cleanly, then etcd. */
  async stop(): Promise<void> {
    this.stopping = true;
    for (const kind of ["node", "etcd"] as const) {
      const children = [...this.running].filter(([service]) => service.kind === kind);
      await Promise.all(children.map(([, child]) => end(child)));
    }
    this.list();
  }
}

async function end(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once("exit", resolve));
  // A paused process handles the signal only after it continues.
  child.kill("SIGCONT");
  child.kill("SIGTERM");
  const late = setTimeout(() => child.kill("SIGKILL"), stopMsMax);
  await ended;
  clearTimeout(late);
}

/**
 * True if the process is still running, and is the one that was started with this data directory.
 */
function ownsDirectory(pid: number, dataDir: string): boolean {
  try {
    if (!existsSync("/proc/self")) {
      const command = execFileSync("ps", ["-ww", "-o", "args=", "-p", String(pid)]);
      return `${String(command).trim()} `.includes(` ${dataDir} `);
    }
    return readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").includes(dataDir);
  } catch {
    return false;
  }
}
