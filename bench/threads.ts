/**
 * Reads the CPU time of a process's threads to the microsecond. See sched(7) and proc_pid_task(5).
 * @module
 */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** Microseconds by the id of a thread. */
type Clocks = ReadonlyMap<string, number>;

const pauseMsMax = 128;

/** The contents of one file of each thread, by the thread's id. */
function filesOf(pid: number, name: string): Map<string, string> {
  const files = new Map<string, string>();
  for (const thread of readdirSync(`/proc/${pid}/task`))
    try {
      files.set(thread, readFileSync(`/proc/${pid}/task/${thread}/${name}`, "latin1"));
    } catch (error) {
      const hasEnded = ["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "");
      if (!hasEnded) throw error;
    }
  return files;
}

export class Threads {
  private readonly pid: number;
  private readonly ignored = new Set<string>();

  constructor(pid: number) {
    this.pid = pid;
  }

  /** Leaves out the threads that compile code for V8 and assist its garbage collector. */
  ignoreCompiler(): void {
    for (const [thread, name] of filesOf(this.pid, "comm"))
      if (name.includes("V8Worker")) this.ignored.add(thread);
    if (this.ignored.size === 0) throw new Error("no thread is named V8Worker");
  }

  clocks(): Clocks {
    const files = [...filesOf(this.pid, "schedstat")].filter(([id]) => !this.ignored.has(id));
    return new Map(files.map(([id, text]) => [id, Number.parseInt(text, 10) / 1000]));
  }

  /** The microseconds that the main thread, and all threads together, have used since then. */
  since(before: Clocks): { mainUs: number; allUs: number } {
    const now = this.clocks();
    const spent = (id: string): number => (now.get(id) ?? 0) - (before.get(id) ?? 0);
    const allUs = now.keys().reduce((sum, id) => sum + spent(id), 0);
    return { mainUs: spent(String(this.pid)), allUs };
  }

  /**
   * Waits briefly until all threads sleep, which lets background work finish. Also, the kernel
   * updates the time of a running thread only at each tick.
   */
  async settle(): Promise<void> {
    for (let pauseMs = 1; pauseMs <= pauseMsMax; pauseMs *= 2) {
      const states = [...filesOf(this.pid, "stat").values()];
      if (states.every((stat) => stat.includes(") S "))) return;
      await sleep(pauseMs);
    }
  }

  /** The microseconds that all threads use for some work, and for what it leaves to be done. */
  async cost(work: () => Promise<unknown>): Promise<number> {
    await this.settle();
    const before = this.clocks();
    await work();
    await this.settle();
    return this.since(before).allUs;
  }
}
