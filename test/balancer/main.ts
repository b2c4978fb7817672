/**
 * `npm run test:jobs`: runs RQ and Celery behind HAProxy during handovers or clean stops. See
 * docs/development/testing.md.
 * @module
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Argument, Command } from "commander";
import { pause } from "../../src/platform/testing/wait.ts";
import { JobQueue } from "./job-queue.ts";
import { StrongroomSite } from "./strongroom.ts";
import { ValkeySite } from "./valkey.ts";

const command = new Command("npm run test:jobs --")
  .description(
    "Runs RQ and Celery behind HAProxy, and counts the jobs that are lost, repeated or failed. " +
      "Exits with status 1 if there is one.",
  )
  .addArgument(new Argument("<operation>", "what to repeat").choices(["handovers", "stops"]))
  .argument("<count>", "how often", Number)
  .option("--valkey", "use a Valkey primary with two replicas instead of Strongroom")
  .option("--rate <n>", "jobs per second for each library", Number, 5)
  .parse();
const [operation, count] = command.processedArgs as [string, number];
const { valkey, rate } = command.opts<{ valkey?: true; rate: number }>();
if (!(count > 0 && rate > 0)) command.error("the count and the rate must be positive numbers");

/** The time between two operations. */
const restMs = 500;
let isInterrupted = false;
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => {
    isInterrupted = true;
  });

const folder = mkdtempSync(join(tmpdir(), "strongroom-jobs-"));
console.log(`The logs are in ${folder}, which is deleted unless there is a finding.`);
const site = valkey ? new ValkeySite(folder) : new StrongroomSite(folder);
let queues: JobQueue[] = [];
try {
  await site.start();
  queues = (["rq", "celery"] as const).map((name) => new JobQueue(name, site, folder, rate));
  await Promise.all(queues.map((queue) => queue.start()));
  let done = 0;
  for (; done < count && !isInterrupted; done++) {
    await (operation === "stops" ? site.restart() : site.handOver());
    await pause(restMs);
  }
  const results = await Promise.all(queues.map((queue) => queue.finish()));
  console.log(`${valkey ? "Valkey" : "Strongroom"}, ${done} ${operation}:`);
  console.table(Object.fromEntries(queues.map(({ library }, n) => [library, results[n]])));
  const isClean = results.every(({ lost, repeated, failed }) => lost + repeated + failed === 0);
  process.exitCode = isClean && done === count ? 0 : 1;
} finally {
  await Promise.all(queues.map((queue) => queue.close()));
  await site.close();
}
if (process.exitCode === 0) rmSync(folder, { recursive: true });
