/**
 * The folder, the addresses and the processes of one walk. Each machine has its own address on the
 * loopback. Nothing is restarted automatically, because an unexpected exit is a finding.
 * @module
 */

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Process } from "../support/process.ts";
import { Deadline } from "./deadline.ts";

/** All keys, values and passwords contain this text. */
export const marker = "plaintext-4111";

export class Site {
  readonly directory = mkdtempSync(join(tmpdir(), "strongroom-lifecycle-"));
  private readonly running = new Map<string, Process>();
  private readonly leaving = new Set<Process | undefined>();
  private readonly aborter = new AbortController();
  /** Aborted when a process has exited by itself, or the walk is over. */
  readonly signal = this.aborter.signal;
  /** A generous time for one pass over all data, by which deadlines grow. */
  passMs = 0;

  constructor() {
    for (const name of ["etc", "state", "backup"]) mkdirSync(this.path(name), { mode: 0o700 });
  }

  path(...names: string[]): string {
    return join(this.directory, ...names);
  }

  /** The process id keeps concurrent walks apart. @param machine - From 1 to 254. */
  address(machine: number): string {
    return `127.${1 + ((process.pid >> 8) % 254)}.${process.pid % 256}.${machine}`;
  }

  /** Adds an entry to the record of what the operator has done. */
  note(text: string): void {
    appendFileSync(this.path("operator.txt"), `${new Date().toISOString()} ${text}\n`);
  }

  logOf(name: string): string {
    return readFileSync(this.path(`${name}.log`), "utf8");
  }

  isRunning(name: string): boolean {
    return this.running.has(name);
  }

  start(name: string, argv: readonly string[], environment = {}): void {
    this.signal.throwIfAborted();
    this.note(`start ${name}`);
    const started = new Process(argv, { environment, log: this.path(`${name}.log`) });
    this.running.set(name, started);
    void started.ended.then(() => {
      if (this.running.get(name) !== started) return;
      if (this.leaving.delete(started)) return void this.running.delete(name);
      this.aborter.abort(new Error(`${name} has exited:\n${this.logOf(name).slice(-1500)}`));
    });
  }

  /** Permits a running process to exit by itself. */
  expectExit(name: string): void {
    this.leaving.add(this.running.get(name));
  }

  reload(name: string): void {
    this.note(`SIGHUP ${name}`);
    this.running.get(name)?.signal("SIGHUP");
  }

  /** @returns the exit status, or null if a signal has ended the process. */
  async stop(name: string, signal: "SIGTERM" | "SIGKILL"): Promise<number | null> {
    const started = this.running.get(name);
    if (started === undefined) return 0;
    this.note(`${signal} ${name}`);
    this.running.delete(name);
    return (await started.stop(signal)).status;
  }

  /** Repeats a check until it no longer throws. */
  async eventually<T>(what: string, check: () => T | Promise<T>): Promise<T> {
    const beginMs = performance.now();
    const deadline = new Deadline(this.passMs);
    for (;;) {
      this.signal.throwIfAborted();
      try {
        return await check();
      } catch (error) {
        const waitedMs = performance.now() - beginMs;
        const { message } = error as Error;
        assert(!deadline.hasPassed(message), `expected that ${what}, but: ${message}`);
        if (waitedMs > 5000) this.note(`waiting until ${what}: ${message}`);
        await delay(Math.min(200 + waitedMs / 10, 2000));
      }
    }
  }

  async close(): Promise<void> {
    this.aborter.abort(new Error("the walk has ended"));
    await Promise.all([...this.running.keys()].map((name) => this.stop(name, "SIGKILL")));
  }
}
