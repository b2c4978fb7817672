/**
 * Runs nodes and etcd members as child processes, and restarts them when they end. Hazard: a leader
 * needs etcd to hand over, so the nodes are stopped first.
 * @module
 */
import { type ChildProcess, type IOType, spawn } from "node:child_process";
import type { Writable } from "node:stream";
import type { Backoff } from "../../base/retry.ts";
import { systemClock } from "./clock.ts";
import { keepAliveScheduler } from "./scheduler.ts";

/** Longer than a node takes to stop cleanly. */
const stopMsMax = 20_000;
/** A process that has run for this long resets the backoff. */
const stableMs = 60_000;

export type ProcessKind = "node" | "etcd";

interface Launch {
  readonly argv: readonly string[];
  readonly stdio: readonly (IOType | "ipc" | number)[];
  readonly environment?: NodeJS.ProcessEnv;
  /**
   * Ends the process when this one ends, even by SIGKILL. It also gets a session of its own, so
   * that Ctrl-C does not bypass the order of the shutdown.
   */
  readonly isTied?: boolean;
}

export interface Started {
  readonly child: ChildProcess;
  /** Resolves with the exit status, or with null after a signal or a failure to start. */
  readonly ended: Promise<number | null>;
}

/** The program starts only after a line on an additional pipe, when its watcher is running. */
function gated({ argv, stdio }: Launch): Pick<Launch, "argv" | "stdio"> {
  const pipe = stdio.length;
  const script = `read -r line <&${pipe} && exec "$@" ${pipe}<&-`;
  return { argv: ["/bin/sh", "-c", script, "sh", ...argv], stdio: [...stdio, "pipe"] };
}

/**
 * Starts a shell that kills the child when its pipe from this process closes. The shell is a child
 * of this process too, because Node.js does not reap orphans when it is a container's process 1.
 */
function watch(child: ChildProcess): void {
  const script = `read -r line; kill -s KILL ${child.pid}`;
  const stdio: IOType[] = ["pipe", "ignore", "ignore"];
  const watcher = spawn("/bin/sh", ["-c", script], { stdio, env: {}, detached: true });
  const dismiss = (): void => void watcher.kill("SIGKILL");
  child.once("exit", dismiss);
  watcher.on("error", () => child.kill("SIGKILL"));
  watcher.once("exit", () => {
    child.off("exit", dismiss);
    if (child.exitCode === null && child.signalCode === null) watch(child);
  });
}

export class Supervisor {
  stopping = false;
  private readonly running = new Map<Started, ProcessKind>();

  /** Starts a process, and does not restart it. */
  start(kind: ProcessKind, launch: Launch): Started {
    const { isTied = false, environment: env } = launch;
    const { argv, stdio } = isTied ? gated(launch) : launch;
    const child = spawn(argv[0], argv.slice(1), {
      stdio: [...stdio],
      env,
      detached: isTied,
      serialization: "advanced",
    });
    const ended = new Promise<number | null>((resolve) => {
      child.once("close", () => resolve(child.pid === undefined ? null : child.exitCode));
      child.on("error", () => child.pid === undefined && resolve(null));
    });
    if (isTied && child.pid !== undefined) {
      const pipe = child.stdio.at(-1) as Writable;
      watch(child);
      // `ended` reports a child that has been killed before it could read the line.
      pipe.on("error", () => {}).end("\n");
    }
    const started = { child, ended };
    this.running.set(started, kind);
    void ended.then(() => this.running.delete(started));
    return started;
  }

  /**
   * Repeats `runOnce` until `stop`, or until it throws.
   * @param runOnce - Starts a process unless `stopping` is set, and resolves when it has ended.
   */
  async keep(backoff: Backoff, runOnce: () => Promise<unknown>): Promise<void> {
    for (let failures = 1; !this.stopping; failures++) {
      const beganMs = systemClock.monotonicMs();
      await runOnce();
      if (systemClock.monotonicMs() - beganMs >= stableMs) failures = 1;
      if (!this.stopping) await keepAliveScheduler.delay(backoff(failures));
    }
  }

  /** Stops the nodes cleanly, and then etcd. */
  async stop(): Promise<void> {
    this.stopping = true;
    await this.end("node");
    await this.end("etcd");
  }

  /** Stops these processes cleanly. `keep` starts them again, but only after its backoff. */
  async end(kind: ProcessKind): Promise<void> {
    const chosen = [...this.running].filter(([, one]) => one === kind);
    await Promise.all(chosen.map(([started]) => end(started)));
  }
}

async function end({ child, ended }: Started): Promise<void> {
  // A paused process handles the signal only after it continues.
  child.kill("SIGCONT");
  child.kill("SIGTERM");
  const late = setTimeout(() => child.kill("SIGKILL"), stopMsMax);
  await ended;
  clearTimeout(late);
}
