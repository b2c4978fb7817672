/**
 * One analysis. It scans the keys and asks for their types, sizes and times to live, with ordinary
 * commands of the session's user, so the ACL rules of every group apply. It continues while the
 * user visits other pages.
 * @module
 */
import { type Problem, problemOf } from "../../api/problem.ts";
import type { Bytes } from "../data/bytes.ts";
import type { Filter } from "../data/filter.ts";
import type { Redis } from "../data/redis.ts";
import { allMatches } from "../data/scan.ts";
import { Tally } from "./tally.ts";

const questions = [["TYPE"], ["PTTL"], ["MEMORY", "USAGE"]];
export const analysisCommands = ["SCAN", ...questions.map((words) => words.join(" "))];

export class AnalysisRun {
  readonly tally = new Tally();
  readonly redis: Redis;
  readonly search: Filter;
  readonly startedMs = Date.now();
  state: "running" | "complete" | "stopped" | "failed" = "running";
  problem: Problem | null = null;
  /** The completed fraction of the scan. */
  part = 0;
  /** Keys that are listed but not in the tally, because they cannot be examined. */
  omitted = 0;

  constructor(redis: Redis, search: Filter, signal: AbortSignal) {
    this.redis = redis;
    this.search = search;
    this.run(signal).catch((error) => {
      this.problem = problemOf(error);
      this.state = "failed";
    });
  }

  stop(): void {
    if (this.state === "running") this.state = "stopped";
  }

  private async run(signal: AbortSignal): Promise<void> {
    let beganMs = performance.now();
    for await (const page of allMatches(this.redis, { ...this.search, type: "" })) {
      if (signal.aborted) this.stop();
      if (this.state !== "running") return;
      await this.examine(page.names);
      this.omitted += page.skipped;
      this.part = page.part;
      // Pausing for as long as the step took leaves the node at least half of its time.
      if (page.part < 1) await new Promise((end) => setTimeout(end, performance.now() - beganMs));
      beganMs = performance.now();
    }
    this.state = "complete";
  }

  private async examine(names: readonly Bytes[]): Promise<void> {
    const commands = names.flatMap((name) => questions.map((words) => [...words, name]));
    const replies = await this.redis.all(commands);
    for (const [n, name] of names.entries()) {
      const answers = replies.slice(n * questions.length, (n + 1) * questions.length);
      const [type, ttl, size] = answers;
      const isGone = type.text === "none" || ttl.text === "-2" || size.kind === "nil";
      if (answers.some(({ kind }) => kind === "error")) this.omitted++;
      else if (!isGone)
        this.tally.add({
          name,
          type: type.text,
          ttlMs: Number(ttl.text),
          bytes: Number(size.text),
        });
    }
  }
}
