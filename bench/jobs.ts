/**
 * Measures BullMQ: one process adds jobs, and a worker with 50 slots completes them. A job takes
 * several scripts.
 * @module
 */
import { Queue, Worker } from "bullmq";
import type { Measured } from "./load.ts";

const slots = 50;

/** @returns Completed jobs per second. Latency is measured from `add` to the end of the job. */
export async function runJobs(port: number, seconds: number): Promise<Measured> {
  const connection = { host: "127.0.0.1", port };
  const options = { connection, skipVersionCheck: true };
  const queue = new Queue("bench", { ...options, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker("bench", async () => {}, { ...options, concurrency: slots });
  const latenciesMs: number[] = [];
  const begin = performance.now();
  const add = () => queue.add("job", { to: "ada@example.com", atMs: performance.now() });
  try {
    await new Promise<void>((resolve, reject) => {
      worker.on("error", reject);
      worker.on("completed", (job) => {
        latenciesMs.push(performance.now() - job.data.atMs);
        if (performance.now() - begin > seconds * 1000) resolve();
        else add().catch(reject);
      });
      for (let n = 0; n < 2 * slots; n++) add().catch(reject);
    });
  } finally {
    await worker.close();
    await queue.close();
  }
  const p99Ms = latenciesMs.sort((a, b) => a - b)[Math.floor(latenciesMs.length * 0.99)];
  return { rate: latenciesMs.length / seconds, p99Ms };
}
