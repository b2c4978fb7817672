/**
 * Runs rounds in a child process, and watches it: a crash, a step that takes too much CPU time and
 * a step that never ends are findings, too.
 * @module
 */
import { type ChildProcess, execFileSync, fork } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shrink } from "../differential/restarts/shrink.ts";
import type { Finding, Order, Round, Step } from "./steps.ts";

/**
 * CPU time of a step. A request that uses its whole budget takes about 20 ms on each node, so
 * uncharged work shows up here. CPU time does not depend on the load of the machine.
 */
const cpuSecondsMax = 8;
/** The same for a round with very large values, and for the sanitizers. */
const slowFactor = 8;
/** The time for which a step may wait without using the CPU. */
const idleSecondsMax = 30;
const ticksPerSecond = 100;
const outputBytesMax = 20_000;

/** A finding, and the steps of the round up to it. */
export interface Failure {
  readonly finding: Finding;
  readonly round: Round;
}

/** Environment and flags of Node that load the addon with AddressSanitizer and UBSan. */
function sanitizing(): { env: Record<string, string>; flags: string[] } {
  const build = join(import.meta.dirname, "../../native/build.mjs");
  const runtime = execFileSync(process.execPath, [build, "--sanitize"], { encoding: "utf8" });
  const env = {
    LD_PRELOAD: runtime.trim(),
    // Node frees little when it ends, and V8 handles the faults of WebAssembly itself.
    ASAN_OPTIONS: "detect_leaks=0:handle_segv=0:allocator_may_return_null=1",
    UBSAN_OPTIONS: "print_stacktrace=1",
  };
  return { env, flags: ["--conditions=strongroom-sanitized"] };
}

class Child {
  private readonly process: ChildProcess;
  private readonly folder = mkdtempSync(join(tmpdir(), "strongroom-fuzz-"));
  private readonly ended: Promise<unknown>;
  private output = "";
  /** The first finding. The process is unusable after it. */
  private finding: Finding | null = null;
  private wake = (): void => {};

  constructor(sanitizers: ReturnType<typeof sanitizing> | null) {
    this.process = fork(join(import.meta.dirname, "child.ts"), sanitizers ? ["sanitized"] : [], {
      env: { ...process.env, ...sanitizers?.env, TMPDIR: this.folder },
      execArgv: sanitizers?.flags ?? [],
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.process.stderr?.on("data", (data) => {
      this.output = (this.output + data).slice(-outputBytesMax);
    });
    this.process.on("message", ({ finding }: { finding: Finding | null }) => this.note(finding));
    // A message to a process that has crashed fails, and "close" follows.
    this.process.on("error", () => {});
    this.ended = once(this.process, "close").then(([code, signal]) =>
      this.note({ kind: "crash", detail: `exit with ${signal ?? code}\n${this.output}` }),
    );
  }

  private note(finding: Finding | null): void {
    this.finding ??= finding;
    this.wake();
  }

  /** proc(5): the fields utime and stime. */
  private cpuSeconds(): number {
    const fields = readFileSync(`/proc/${this.process.pid}/stat`, "latin1")
      .split(") ")[1]
      .split(" ");
    return (Number(fields[11]) + Number(fields[12])) / ticksPerSecond;
  }

  /** Sends a request and waits for the answer. Without a request, waits for startup. */
  async follow(order: Order | null, cpuMax: number): Promise<Finding | null> {
    if (this.finding !== null) return this.finding;
    let first = -1;
    let last = 0;
    let idle = 0;
    const timer = setInterval(() => {
      if (this.process.exitCode !== null || this.process.signalCode !== null) return;
      const now = this.cpuSeconds();
      if (first < 0) first = now;
      idle = now - last < 0.1 ? idle + 1 : 0;
      last = now;
      if (idle > idleSecondsMax) this.note({ kind: "no answer", detail: "the step does not end" });
      else if (now - first > cpuMax)
        this.note({ kind: "above budget", detail: `more than ${cpuMax} s of CPU time` });
    }, 1000);
    await new Promise<void>((resolve) => {
      this.wake = resolve;
      if (order !== null) this.process.send(order, () => {});
    });
    clearInterval(timer);
    return this.finding;
  }

  async kill(): Promise<void> {
    this.process.kill("SIGKILL");
    await this.ended;
    rmSync(this.folder, { recursive: true, force: true });
  }
}

export class Runner {
  private readonly sanitizers: ReturnType<typeof sanitizing> | null;
  private child: Child | null = null;

  /** @param sanitizes - Runs the addon with AddressSanitizer and UBSan. @throws if it cannot. */
  constructor(sanitizes: boolean) {
    this.sanitizers = sanitizes ? sanitizing() : null;
  }

  /** @returns null if the round finds nothing. @throws if the child process cannot start. */
  async run(round: Round): Promise<Failure | null> {
    const { smallCache, unobserved, withoutAddon, isLarge, steps } = round;
    const cpuMax = cpuSecondsMax * (isLarge || this.sanitizers !== null ? slowFactor : 1);
    if (this.child === null) {
      this.child = new Child(this.sanitizers);
      const refusal = await this.child.follow(null, Number.POSITIVE_INFINITY);
      if (refusal !== null) throw new Error(`the nodes do not start: ${refusal.detail}`);
    }
    const open: Order = { kind: "open", smallCache, unobserved, withoutAddon, isLarge };
    const orders: Order[] = [open, ...steps, { kind: "compare" }, { kind: "close" }];
    for (const [n, order] of orders.entries()) {
      const finding = await this.child.follow(order, cpuMax);
      if (finding === null) continue;
      await this.close();
      return { finding, round: { ...round, steps: steps.slice(0, n) } };
    }
    return null;
  }

  /**
   * Removes steps, and then commands, as long as a finding of the same kind remains.
   * @param goesOn - Checked before each attempt.
   */
  async shorten(failure: Failure, goesOn: () => boolean): Promise<Failure> {
    let best = failure;
    const attempt = async (steps: readonly Step[]): Promise<readonly Step[] | null> => {
      const found = goesOn() ? await this.run({ ...failure.round, steps }) : null;
      if (found?.finding.kind !== failure.finding.kind) return null;
      best = found;
      return found.round.steps;
    };
    // Most findings need only their last step.
    await attempt(failure.round.steps.slice(-1));
    if (best.round.steps.length > 1) await shrink(best.round.steps, attempt);
    for (let n = best.round.steps.length - 1; n >= 0; n--) {
      const { steps } = best.round;
      const step = steps.at(n);
      if (step?.kind === "sqs")
        await shrink(step.requests, async (requests) =>
          (await attempt(steps.with(n, { ...step, requests }))) === null ? null : requests,
        );
      if (step?.kind !== "session") continue;
      await shrink(step.commands, async (commands) =>
        (await attempt(steps.with(n, { ...step, commands }))) === null ? null : commands,
      );
    }
    return best;
  }

  async close(): Promise<void> {
    await this.child?.kill();
    this.child = null;
  }
}
