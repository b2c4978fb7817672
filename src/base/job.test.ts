// Goal: a job runs only in its state, never overlaps itself, backs off, and raises one alarm.
// Method: a manual clock, and a runner that is ticked every 100 ms, as in a node.
import { expect, test } from "vitest";
import { ManualTime } from "../platform/testing/manual-time.ts";
import { StrongroomError } from "./errors.ts";
import { type JobOptions, type JobRun, JobRunner } from "./job.ts";
import { exponentialBackoff } from "./retry.ts";

const outage = new StrongroomError("KEK_UNAVAILABLE");
const fail = () => Promise.reject(outage);

class Rig {
  readonly time = new ManualTime();
  readonly alarms: string[] = [];
  /** The start times of all runs. */
  readonly starts: number[] = [];
  state: AbortController | null = new AbortController();
  readonly runner = new JobRunner({
    clock: this.time.clock,
    explain: (error) => (error instanceof StrongroomError ? error.explain() : null),
    alarm: (event, error) => this.alarms.push(`${event} ${(error as StrongroomError).code}`),
  });

  add(options: JobOptions, run: JobRun, name = "job") {
    const scope = () => this.state?.signal ?? null;
    return this.runner.add(name, scope, options, (signal, job) => {
      this.starts.push(this.time.clock.monotonicMs());
      return run(signal, job);
    });
  }

  async pass(ms: number): Promise<void> {
    for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
      this.runner.tick();
      await this.time.advance(100);
    }
  }
}

test("job: the interval counts from the end of a run", async () => {
  const rig = new Rig();
  rig.add({ everyMs: 200 }, (signal) => rig.time.scheduler.delay(300, signal));
  await rig.pass(1100);
  expect(rig.starts).toEqual([0, 500, 1000]);
});

test("job: the end of its state aborts a run without an alarm", async () => {
  const rig = new Rig();
  const job = rig.add({ alarm: "clock" }, (signal) => rig.time.scheduler.delay(60_000, signal));
  await rig.pass(100);
  rig.state?.abort();
  await job.idle();
  await rig.pass(1000);
  rig.state = null;
  await rig.pass(1000);
  expect(rig.starts).toEqual([0]);
  expect(rig.alarms).toEqual([]);
  expect(job.failures).toBe(0);
});

test("job: a run in the next state waits for the run that was aborted", async () => {
  const rig = new Rig();
  const job = rig.add({ alarm: "clock" }, () => rig.time.scheduler.delay(500).then(fail));
  await rig.pass(100);
  rig.state?.abort();
  rig.state = new AbortController();
  job.runNow();
  await rig.pass(600);
  expect(rig.starts).toEqual([0, 500]);
  expect(job.failures).toBe(0);
});

test("job: the backoff grows, and both success and progress reset it", async () => {
  const rig = new Rig();
  rig.add({ backoff: exponentialBackoff(100, 400) }, async (_, job) => {
    if (rig.starts.length === 5) return;
    if (rig.starts.length === 8) job.progressed();
    throw outage;
  });
  await rig.pass(1700);
  expect(rig.starts).toEqual([0, 100, 300, 700, 1100, 1200, 1300, 1500, 1600]);
});

test("job: a failure is reported after the grace period, and again after ten minutes", async () => {
  const rig = new Rig();
  rig.add({ alarm: "clock", graceMs: 500, backoff: 100 }, fail);
  await rig.pass(500);
  expect(rig.alarms).toEqual([]);
  expect(rig.runner.failing).toEqual([]);
  await rig.pass(5000);
  expect(rig.alarms).toEqual(["clock KEK_UNAVAILABLE"]);
  expect(rig.runner.failing).toEqual([{ name: "job", problem: outage.explain() }]);
  await rig.time.advance(600_000);
  await rig.pass(500);
  expect(rig.alarms).toHaveLength(2);
});

test("job: a slow retry that succeeds raises no alarm", async () => {
  const rig = new Rig();
  const run = () => (rig.starts.length === 1 ? fail() : rig.time.scheduler.delay(2000));
  rig.add({ alarm: "clock", graceMs: 500, backoff: 100 }, run);
  await rig.pass(3000);
  expect(rig.starts).toEqual([0, 100, 2100]);
  expect(rig.alarms).toEqual([]);
});

test("job: jobs that share an alarm raise it once, and again when its cause changes", async () => {
  const rig = new Rig();
  let isDue = true;
  rig.add({ alarm: "clock", isDue: () => isDue }, fail, "cause");
  rig.add({ alarm: "clock" }, () => Promise.reject(new StrongroomError("BACKUP_BEHIND")), "effect");
  await rig.pass(2000);
  expect(rig.alarms).toEqual(["clock KEK_UNAVAILABLE"]);
  isDue = false;
  await rig.pass(2000);
  expect(rig.alarms).toEqual(["clock KEK_UNAVAILABLE", "clock BACKUP_BEHIND"]);
});

test("job: a failure and its backoff end with the state", async () => {
  const rig = new Rig();
  const job = rig.add({ alarm: "clock", backoff: 60_000 }, fail);
  await rig.pass(200);
  expect(job.problem).toBe(outage.explain());
  rig.state?.abort();
  expect(job.problem).toBe("");
  rig.state = new AbortController();
  await rig.pass(200);
  expect(rig.starts).toEqual([0, 200]);
  expect(rig.alarms).toHaveLength(2);
});

test("job: a single failure raises its alarm even if the job is then no longer due", async () => {
  const rig = new Rig();
  rig.add({ alarm: "clock", isDue: () => rig.starts.length === 0 }, fail);
  await rig.pass(500);
  expect(rig.alarms).toEqual(["clock KEK_UNAVAILABLE"]);
  expect(rig.runner.failing).toEqual([]);
});

test("job: the status does not quote the message of a bug", async () => {
  const rig = new Rig();
  rig.add({ alarm: "clock" }, () => Promise.reject(new TypeError("user data")));
  await rig.pass(200);
  expect(rig.runner.failing).toHaveLength(1);
  expect(JSON.stringify(rig.runner.failing)).not.toContain("user data");
});
