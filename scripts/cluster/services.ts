/**
 * Gives each supervised process a log file, and lists it in `cluster.json`, so that tools can find,
 * kill and pause it.
 * @module
 */

import { type ChildProcess, execFileSync } from "node:child_process";
import { closeSync, existsSync, openSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import {
  type ProcessKind,
  type Started,
  Supervisor,
} from "../../src/platform/process/supervisor.ts";

const restartMs = 200;

export interface Service {
  readonly kind: ProcessKind;
  readonly name: string;
  /** For clients. */
  readonly port: number;
  readonly dataDir: string;
  /** Called before each start. @returns program and arguments. */
  command(): Promise<readonly string[]>;
}

interface Row {
  readonly kind: string;
  readonly name: string;
  readonly pid: number;
  readonly port: number;
  readonly dataDir: string;
}

export class Services {
  private readonly directory: string;
  private readonly running = new Map<Service, ChildProcess>();
  /** The nodes that have exited because their group was removed. They are not started again. */
  readonly removed = new Set<object>();
  private readonly supervisor = new Supervisor();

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
  run(service: Service, restartAfterMs = 0): Promise<void> {
    return this.supervisor.keep(
      () => Math.max(restartMs, restartAfterMs),
      async () => {
        if (this.removed.has(service)) return;
        const argv = await service.command();
        if (this.supervisor.stopping) return;
        const status = await this.once(service, argv).ended;
        if (status !== 1 || !this.lastLineOf(service).startsWith("[GROUP_REMOVED]")) return;
        console.error(`strongroom: ${service.name} has exited, because its group was removed`);
        this.removed.add(service);
        this.list();
      },
    );
  }

  private logOf({ name }: Service): string {
    return join(this.directory, `${name}.log`);
  }

  private lastLineOf(service: Service): string {
    const log = readFileSync(this.logOf(service));
    return log.toString("utf8", log.lastIndexOf("\n", -2) + 1);
  }

  /** Starts a process for a service, and does not restart it. */
  private once(service: Service, argv: readonly string[]): Started {
    const log = openSync(this.logOf(service), "a");
    const started = this.supervisor.start(service.kind, { argv, stdio: ["ignore", log, log] });
    closeSync(log);
    if (started.child.pid !== undefined) {
      this.running.set(service, started.child);
      this.list();
    }
    void started.ended.then(() => this.running.delete(service));
    return started;
  }

  async stop(): Promise<void> {
    await this.supervisor.stop();
    this.list();
  }
}

/**
 * True if the process is still running, and is the one that was started with this data directory.
 */
function ownsDirectory(pid: number, dataDir: string): boolean {
  try {
    const command = existsSync("/proc/self")
      ? readFileSync(`/proc/${pid}/cmdline`, "utf8").replaceAll("\0", " ")
      : execFileSync("ps", ["-ww", "-o", "args=", "-p", String(pid)], { encoding: "utf8" });
    return `${command.trim()} `.includes(` ${dataDir} `);
  } catch {
    return false;
  }
}
