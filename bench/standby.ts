/**
 * Measures the lag of a standby, and the time of its promotion. Three machines from `cluster init`
 * write their backup to MinIO, and are all killed at the end. `STANDBY_PREFIX` names a program that
 * runs the second site's commands, for example under a memory limit.
 * @module
 */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pause, until } from "../src/platform/testing/wait.ts";
import { killProcesses, Process } from "../test/support/process.ts";
import { failureTimeout, startProgram } from "../test/support/program.ts";
import { Client } from "../test/support/resp.ts";

const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
const hostOf = (machine: number): string => `127.19.${process.pid % 256}.${machine}`;
const port = 9380;
const secondSite = 4;
const s3 = `${hostOf(9)}:9390`;
const password = "only-for-benchmarks";
/** Each write sets this many keys, with 10 kB in all, so 100 writes per second are 1 MB/s. */
const keysPerWrite = 100;
const writeEveryMs = 10;

const valueFor = (write: number): string => hash("sha512", `${write}`, "base64");
const inSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

function start(machine: number, line: string): Process {
  const flags =
    `--data-dir ${folder}/${machine} --state-dir ${folder}/state-${machine} --port ${port} ` +
    `--bind ${hostOf(machine)} --admin-port 0 --kek file:${folder}/kek`;
  const environment = {
    AWS_ENDPOINT_URL: `http://${s3}`,
    AWS_ACCESS_KEY_ID: "bench",
    AWS_SECRET_ACCESS_KEY: password,
    ...(line === "serve" ? {} : { STRONGROOM_BACKUP: "s3://backups" }),
  };
  const prefix = machine === secondSite ? (process.env.STANDBY_PREFIX?.split(" ") ?? []) : [];
  return startProgram(`${line} ${flags}`.split(" "), { environment, prefix });
}

async function startFirstSite(): Promise<Process[]> {
  writeFileSync(join(folder, "kek"), randomBytes(32), { mode: 0o600 });
  mkdirSync(join(folder, "minio/backups"), { recursive: true });
  const minio = join(import.meta.dirname, "../.conda/minio-server/bin/minio");
  const root = { MINIO_ROOT_USER: "bench", MINIO_ROOT_PASSWORD: password };
  new Process([minio, "server", "--quiet", "--address", s3, join(folder, "minio")], {
    environment: { ...root, MINIO_BROWSER: "off", MINIO_UPDATE: "off" },
  });
  await until(() =>
    fetch(`http://${s3}/minio/health/cluster`).then(
      ({ ok }) => ok,
      () => false,
    ),
  );
  const machines: Process[] = [];
  for (const n of [1, 2, 3]) {
    const verb =
      n === 1 ? "init" : `join ${/cluster join (\S{40,})/.exec(machines[0].output)?.[1]}`;
    const flags = `--announce ${hostOf(n)} --peer-port ${port + 2}`;
    machines.push(start(n, `cluster ${verb} ${flags} --failure-timeout ${failureTimeout}`));
    await machines[n - 1].untilPrinted("From now on");
  }
  return machines;
}

/** The writes are numbered, and go round the keys, so the last one determines all values. */
class Writes {
  sent = 0;
  acknowledged = 0;
  readonly perRound: number;

  constructor(keys: number) {
    this.perRound = keys / keysPerWrite;
  }

  private keysOf(write: number): string[] {
    const first = (write % this.perRound) * keysPerWrite;
    return Array.from({ length: keysPerWrite }, (_, n) => `key:${`${first + n}`.padStart(8, "0")}`);
  }

  async send(client: Client): Promise<void> {
    const write = ++this.sent;
    const value = valueFor(write);
    await client.call("MSET", "last", write, ...this.keysOf(write).flatMap((key) => [key, value]));
    this.acknowledged = write;
  }

  /** Compares every key. @returns the last write that the database has. */
  async requirePrefix(client: Client): Promise<number> {
    const last = Number(await client.call("GET", "last"));
    for (let write = last; write > last - this.perRound; write--) {
      const values = (await client.call("MGET", ...this.keysOf(write))) as string[];
      assert.deepEqual([...new Set(values)], [valueFor(write)], `write ${write} of ${last}`);
    }
    return last;
  }
}

async function lagMs(): Promise<number> {
  const metrics = await (await fetch(`http://${hostOf(secondSite)}:${port + 3}/metrics`)).text();
  return 1000 * Number(/^strongroom_standby_lag_seconds (.+)/m.exec(metrics)?.[1]);
}

async function writeFor(seconds: number, writes: Writes, client: Client): Promise<void> {
  const beganMs = performance.now();
  const before = writes.sent;
  const lags: Promise<number>[] = [];
  for (let ms = 0; ms < 1000 * seconds; ms = performance.now() - beganMs) {
    // The writes that are in flight at the end fail.
    while (writes.sent - before < ms / writeEveryMs) writes.send(client).catch(() => {});
    if (lags.length < ms / 333) lags.push(lagMs());
    await pause(writeEveryMs);
  }
  const sorted = (await Promise.all(lags)).sort((one, other) => one - other);
  const at = (share: number) => inSeconds(sorted[Math.floor(share * (sorted.length - 1))]);
  const rate = ((writes.acknowledged - before) * writeEveryMs) / 1000 / seconds;
  console.log(`lag at ${rate.toFixed(2)} MB/s: median ${at(0.5)}, p99 ${at(0.99)}, max ${at(1)}`);
}

async function timed(name: string, line: string, end: string): Promise<Process> {
  const beganMs = performance.now();
  const command = start(secondSite, line);
  await command.untilPrinted(end);
  console.log(`${name}: ${inSeconds(performance.now() - beganMs)}`);
  return command;
}

async function measure(keys: number, seconds: number): Promise<void> {
  const machines = await startFirstSite();
  const client = await Client.open({ host: hostOf(1), port });
  const writes = new Writes(keys);
  while (writes.sent < writes.perRound)
    await Promise.all(Array.from({ length: 20 }, () => writes.send(client)));
  const health = `--health-bind ${hostOf(secondSite)} --health-port ${port + 3}`;
  const standby = start(secondSite, `backup restore --follow ${health} --health-metrics yes`);
  while (standby.alive && !((await lagMs().catch(() => Number.NaN)) < 1000)) await pause(500);
  assert(standby.alive, standby.output);
  await writeFor(seconds, writes, client);
  await Promise.all(machines.map((machine) => machine.stop("SIGKILL")));
  // An operator takes longer to decide than the promotion would wait for the primary's silence.
  await pause(15_000);
  const status = readFileSync(`/proc/${standby.child.pid}/status`, "latin1");
  console.log(`peak memory: ${Number(/VmHWM:\s+(\d+)/.exec(status)?.[1]) >> 10} MiB`);
  await standby.stop();
  await (await timed("promotion", "backup restore --promote", "last write")).ended;
  await (await timed("first start", "serve", "is ready")).stop();
  await timed("restart", "serve", "is ready");
  const last = await writes.requirePrefix(await Client.open({ host: hostOf(secondSite), port }));
  console.log(
    `an exact prefix, without the last ${inSeconds((writes.acknowledged - last) * writeEveryMs)}`,
  );
}

export async function run(keys: number, seconds: number): Promise<void> {
  try {
    await measure(keys, seconds);
  } finally {
    await killProcesses();
    rmSync(folder, { recursive: true, force: true, maxRetries: 10 });
  }
}
