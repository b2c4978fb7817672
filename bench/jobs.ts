/**
 * Measures BullMQ: one process adds jobs, and a worker with 50 slots completes them. A job takes
 * several scripts.
 * @module
 */
import { type ConnectionOptions, Queue, Worker } from "bullmq";

const slots = 50;

/** @returns the number of completed jobs. */
export async function runJobs(connection: ConnectionOptions, seconds: number): Promise<number> {
  const options = { connection, prefix: "app", skipVersionCheck: true };
  const queue = new Queue("bench", { ...options, defaultJobOptions: { removeOnComplete: true } });
  const worker = new Worker("bench", async () => {}, { ...options, concurrency: slots });
  let completed = 0;
  const begin = performance.now();
  const add = () => queue.add("job", { to: "ada@example.com" });
  try {
    await new Promise<void>((resolve, reject) => {
      worker.on("error", reject);
      worker.on("completed", () => {
        completed++;
        if (performance.now() - begin > seconds * 1000) resolve();
        else add().catch(reject);
      });
      for (let n = 0; n < 2 * slots; n++) add().catch(reject);
    });
  } finally {
    await worker.close();
    await queue.close();
  }
  return completed;
}
