/**
 * Records the replies that clients get during the fault test, and checks them against the rules of
 * the log.
 * @module
 */
import type { NodeCalls, ReadAnswer } from "./messages.ts";
import type { Row } from "./state.ts";

export class History {
  /** Index by name. */
  private readonly acknowledged = new Map<string, number>();
  private readonly refused = new Set<string>();
  /** Reads from memory without asking etcd. */
  private readonly periodReads: ReadAnswer[] = [];
  private newestIndex = 0;
  private newestClockMs = 0;
  private lastWriteMs = performance.now();
  /** Violations that are detected immediately. */
  readonly wrong: string[] = [];
  readonly counts = { acknowledged: 0, refused: 0, unknown: 0, period: 0, barrier: 0 };
  longestPauseMs = 0;

  wrote(name: string, answer: ReturnType<NodeCalls["append"]> | null): void {
    const { outcome, index } = answer ?? { outcome: "unknown", index: 0 };
    this.counts[outcome]++;
    if (outcome === "refused") this.refused.add(name);
    if (outcome !== "acknowledged") return;
    this.acknowledged.set(name, index);
    this.newestIndex = Math.max(this.newestIndex, index);
    const nowMs = performance.now();
    this.longestPauseMs = Math.max(this.longestPauseMs, nowMs - this.lastWriteMs);
    this.lastWriteMs = nowMs;
  }

  /** Call before a read. The returned function checks its answer. */
  beginRead(node: number): (answer: ReadAnswer | null) => void {
    const { newestIndex, newestClockMs } = this;
    return (answer) => {
      if (answer === null || answer.by === "") return;
      const { by, last, clockMs, term } = answer;
      this.counts[by]++;
      if (by === "period") this.periodReads.push(answer);
      if (last < newestIndex) this.wrong.push(`a ${by} read saw ${last} after ${newestIndex}`);
      if (clockMs < newestClockMs)
        this.wrong.push(`${node}: time went back ${newestClockMs - clockMs} ms in term ${term}`);
      this.newestClockMs = Math.max(this.newestClockMs, clockMs);
    };
  }

  /** The last entry that was acknowledged. */
  get newest(): number {
    return this.newestIndex;
  }

  /** @param states - The entries of all nodes after the end. @returns all violations. */
  check(states: readonly (readonly Row[])[]): string[] {
    const wrong = [...this.wrong];
    const [first] = states as [readonly Row[]];
    for (const state of states) {
      const at = state.findIndex(({ digest }, n) => digest !== first[n]?.digest);
      if (at >= 0 || state.length !== first.length)
        wrong.push(`states differ: ${state.length} and ${first.length} entries, from ${at + 1} on`);
    }
    let term = 0;
    for (const read of this.periodReads.sort((one, other) => one.atUs - other.atUs)) {
      if (read.term < term) wrong.push(`term ${read.term} served a read after term ${term}`);
      term = Math.max(term, read.term);
    }
    const times = new Map<string, number>();
    for (const { name } of first) times.set(name, (times.get(name) ?? 0) + 1);
    for (const [name, count] of times) if (count > 1) wrong.push(`${name} is there ${count} times`);
    for (const name of this.refused) if (times.has(name)) wrong.push(`${name} was refused`);
    for (const [name, index] of this.acknowledged)
      if (first[index - 1]?.name !== name) wrong.push(`${name} is not at ${index}`);
    return wrong;
  }
}
