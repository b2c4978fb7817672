/**
 * The child processes of tests. This module does not depend on vitest, so the fault, lifecycle and
 * soak tests use it too.
 * @module
 */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../src/platform/testing/wait.ts";

const stopMsMax = 90_000;

export interface Ended {
  /** Null if a signal ended the process. */
  readonly status: number | null;
  readonly output: string;
}

export interface ProcessOptions {
  /** Added to the environment of this process. */
  readonly environment?: Readonly<Record<string, string>>;
  /** The working directory. */
  readonly folder?: string;
  /** A file to which the output is appended. */
  readonly log?: string;
}

/** Every child that this process has started, the oldest first. */
export const startedProcesses: Process[] = [];
/** The folders in which those children keep the `*.log` files of their own children. */
export const logFolders = new Set<string>();

/** A child process and its output, in which each character is one byte. */
export class Process {
  readonly child: ChildProcess;
  readonly ended: Promise<Ended>;
  output = "";
  /** Only the standard output. */
  printed = "";

  constructor(argv: readonly string[], { environment, folder, log }: ProcessOptions = {}) {
    this.child = spawn(argv[0], argv.slice(1), {
      stdio: ["ignore", "pipe", "pipe"],
      env: {
        ...process.env,
        NODE_ENV: "",
        VITEST: "",
        // As in scripts/run.sh. Without it, each process compiles all sources again.
        NODE_COMPILE_CACHE: join(import.meta.dirname, "../../node_modules/.cache/node"),
        // etcd, MinIO, Vault and the compiler are Go programs, which then need less CPU time.
        GOMAXPROCS: "1",
        GOGC: "400",
        ...environment,
      },
      cwd: folder,
    });
    startedProcesses.push(this);
    if (log !== undefined) appendFileSync(log, "");
    const collect = (part: Buffer): void => {
      this.output += part.toString("latin1");
      if (log !== undefined) appendFileSync(log, part);
    };
    this.child.stderr?.on("data", collect);
    this.child.stdout?.on("data", collect).on("data", (part: Buffer) => {
      this.printed += part.toString("latin1");
    });
    this.ended = new Promise((resolve) => {
      this.child.once("error", (error) => resolve({ status: -1, output: String(error) }));
      this.child.once("close", (status) => resolve({ status, output: this.output }));
    });
  }

  get alive(): boolean {
    return this.child.exitCode === null && this.child.signalCode === null;
  }

  signal(name: NodeJS.Signals): void {
    this.child.kill(name);
  }

  /** @throws with the output if the process exits first, or has not printed `text` in a minute. */
  async untilPrinted(text: string): Promise<void> {
    const explain = (): string => `no "${text}" in: ${this.output}`;
    await until(() => this.output.includes(text) || !this.alive, explain);
    if (!this.alive) await this.ended;
    if (!this.output.includes(text)) throw new Error(explain());
  }

  /** Waits for the process to exit, and kills it if that takes too long. */
  async exit(timeoutMs = stopMsMax): Promise<Ended> {
    const timer = setTimeout(() => this.signal("SIGKILL"), timeoutMs);
    return this.ended.finally(() => clearTimeout(timer));
  }

  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<Ended> {
    this.signal(signal);
    return this.exit();
  }
}

/** Kills every child that is still running. It does not wait for their children to close pipes. */
export async function killProcesses(): Promise<void> {
  const killed = startedProcesses.filter(({ alive, child }) => alive && child.kill("SIGKILL"));
  await Promise.all(killed.map(({ child }) => once(child, "exit")));
}
