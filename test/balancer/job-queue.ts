/**
 * A producer and two workers of RQ or Celery, and the count of what has happened to their jobs.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { Process } from "../support/process.ts";
import { type Site, user } from "./site.ts";

const programs = join(import.meta.dirname, "../../.job-clients/bin");
const events = ["accepted", "refused", "ran", "finished"] as const;
/** The workers are done if no job has run for this long. Celery pauses before it reconnects. */
const settledMs = 10_000;

export class JobQueue {
  readonly library: "rq" | "celery";
  private readonly folder: string;
  private readonly url: string;
  private readonly rate: number;
  private readonly environment: Record<string, string>;
  private readonly workers: Process[] = [];
  private producer: Process | null = null;
  private workerExits = 0;
  private isClosed = false;

  /** @param rate - Jobs per second. */
  constructor(library: JobQueue["library"], site: Site, folder: string, rate: number) {
    const { host, port } = site.address;
    const tls = `ssl_cert_reqs=required&ssl_ca_certs=${site.caFile}`;
    this.url = `rediss://${user.name}:${user.password}@${host}:${port}/0?${tls}`;
    this.library = library;
    this.folder = folder;
    this.rate = rate;
    this.environment = {
      JOBS_URL: this.url,
      JOBS_FOLDER: folder,
      JOBS_RATE: `${rate}`,
      // RQ connects again for each job, and would load all of the system's certificates each time.
      SSL_CERT_FILE: site.caFile,
    };
    for (const event of events) writeFileSync(join(folder, `${library}.${event}`), "");
  }

  private run(name: string, [program, ...words]: readonly string[]): Process {
    const { folder, environment, library } = this;
    return new Process([join(programs, program), ...words], {
      folder: import.meta.dirname,
      environment,
      log: join(folder, `${library}-${name}.log`),
    });
  }

  private read(event: (typeof events)[number]): string[] {
    const text = readFileSync(join(this.folder, `${this.library}.${event}`), "utf8");
    return text.split("\n").slice(0, -1);
  }

  /** Restarts a worker that exits, as a service manager would. */
  private async supervise(n: number): Promise<void> {
    const words =
      this.library === "rq"
        ? ["python", "-c", "import jobs, rq.cli; rq.cli.main()", "worker", "--url", this.url]
        : ["celery", "--app", "jobs", "worker", "--hostname", `worker-${n}`];
    while (!this.isClosed) {
      this.workers[n] = this.run(`worker-${n}`, words);
      await this.workers[n].ended;
      if (!this.isClosed) this.workerExits++;
    }
  }

  /** Resolves once jobs are running. */
  async start(): Promise<void> {
    for (const n of [0, 1]) void this.supervise(n);
    this.producer = this.run("producer", ["python", "jobs.py", "produce", this.library]);
    await until(() => this.read("ran").length > this.rate);
  }

  /** Stops producing, and counts once the workers have nothing left to do. */
  async finish() {
    const ended = await this.producer?.stop();
    assert.equal(ended?.status, 0, ended?.output);
    const accepted = new Set(this.read("accepted"));
    const missing = (): Set<string> => accepted.difference(new Set(this.read("ran")));
    for (let before = Number.POSITIVE_INFINITY; missing().size < before;) {
      before = missing().size;
      await pause(before === 0 ? 2000 : settledMs);
    }
    const check = await this.run("check", ["python", "jobs.py", "finished", this.library]).ended;
    assert.equal(check.status, 0, check.output);
    const runs = this.read("ran");
    const ran = new Set(runs);
    return {
      accepted: accepted.size,
      lost: missing().size,
      repeated: runs.length - ran.size,
      failed: ran.size - this.read("finished").length,
      refused: this.read("refused").length,
      "worker exits": this.workerExits,
    };
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([this.producer?.stop("SIGKILL"), ...this.workers.map((one) => one.stop())]);
  }
}
