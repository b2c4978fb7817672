// Goal: an unencrypted node can be encrypted while clients write. No acknowledged write is lost or
// repeated, clients see no pause when the log becomes encrypted, the migration continues after a
// kill at any step, and in the end no file contains readable user data.
// Method: run a node as its own process, with the command line for the steps, random writers with
// an oracle, and probes that measure every reply.

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { patternsOf } from "../../src/cli/scan.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { runSeed, sized } from "../../src/platform/testing/sized.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { inClear, restart } from "../support/in-clear.ts";
import { scanData, searchableFiles } from "../support/inner-files.ts";
import { type Client, ConnectionLost } from "../support/resp.ts";
import { runProgram, Server } from "../support/server.ts";
import { checkUnits, Dice, Writer } from "../support/writers.ts";

const keys = sized(5000, 200_000);
const seed = runSeed();
const limit = 400_000 + keys;
const disk = new NodeDisk();

const servers: Server[] = [];
afterAll(async () => {
  for (const server of servers) await server.kill();
});

function newServer(...flags: string[]): Server {
  const server = new Server({ flags: [...inClear, ...flags] });
  servers.push(server);
  return server;
}

class Secrets {
  readonly name = `CanaryName${randomBytes(9).toString("hex")}`;
  readonly value = `CanaryValue${randomBytes(9).toString("hex")}`;
  /** The index key as an unencrypted database stores it: 64 hex digits. */
  readonly indexKey: string;

  constructor(server: Server) {
    const keyringFile = readFileSync(join(server.dataDir, "encryption/keys.json"), "utf8");
    this.indexKey = JSON.parse(keyringFile).clear_index_key.key;
  }

  /** Fills a new node. */
  async load(client: Client, count: number): Promise<void> {
    for (let from = 0; from < count; from += 500) {
      const commands = Array.from({ length: Math.min(500, count - from) }, (_, at) => [
        "SET",
        `${this.name}:${from + at}`,
        this.valueOf(from + at),
      ]);
      for (const reply of await Promise.all(client.sendAll(commands))) expect(reply).toBe("OK");
    }
  }

  valueOf(at: number): string {
    return `${this.value}:${at};`.padEnd(1000, this.value);
  }

  async check(client: Client, count: number): Promise<void> {
    for (let at = 0; at < count; at += 1 + Math.floor(count / 997))
      expect(await client.call("GET", `${this.name}:${at}`)).toBe(this.valueOf(at));
  }

  /** True if the data is readable in the files, as it must be before the migration. */
  inClear(server: Server): boolean {
    return filesOf(server).some((path) => readFileSync(path).includes(this.value));
  }

  /** Files in which some of the data is readable. */
  async found(server: Server): Promise<string[]> {
    const raw = Buffer.from(this.indexKey, "hex").toString("latin1");
    const texts = [this.name, this.value, this.indexKey];
    const { findings, files } = await scanData(server, patternsOf(texts));
    expect(files).toBeGreaterThan(2);
    const named = findings.map(({ text, form, path }) => `${text} as ${form} in ${path}`);
    for (const [path, bytes] of searchableFiles(server.kek, server.dataDir))
      if (bytes.toString("latin1").includes(raw)) named.push(`index key in ${path}`);
    return named;
  }
}

function filesOf(server: Server): string[] {
  const folders = ["encryption", "log", "store"].map((name) => join(server.dataDir, name));
  return folders.flatMap((folder) => disk.list(folder).map((name) => join(folder, name)));
}

/** Sends one INCR after the other, and checks that each reply is one more than the last. */
class Probe {
  slowestMs = 0;
  acknowledged = 0;
  readonly wrong: string[] = [];

  async run(client: Client, key: string, over: () => boolean): Promise<void> {
    while (!over()) {
      const begun = performance.now();
      const reply = await client.send("INCR", key).catch((error: Error) => error);
      if (reply instanceof ConnectionLost) return;
      this.slowestMs = Math.max(this.slowestMs, performance.now() - begun);
      if (reply !== ++this.acknowledged) this.wrong.push(`INCR said ${String(reply)}`);
    }
  }

  /** The slowest reply since the last call. */
  lap(): number {
    const { slowestMs } = this;
    this.slowestMs = 0;
    return slowestMs;
  }
}

/** Runs a command on the running node. */
async function command(server: Server, ...words: string[]): Promise<Record<string, unknown>> {
  const ended = await runProgram([...words, "--json", "--data-dir", server.dataDir]);
  expect(ended.status, ended.output).toBe(0);
  // The output also contains the progress.
  return JSON.parse(ended.output.slice(ended.output.indexOf("{")));
}

test(`migration: ${keys} keys while clients write (seed ${seed})`, {
  timeout: limit,
}, async () => {
  const server = await newServer().start();
  const secrets = new Secrets(server);
  const client = await server.client();
  await secrets.load(client, keys);
  const writers = [0, 1, 2].map((number) => new Writer(number, seed));
  const probe = new Probe();
  let over = false;
  const clients = await Promise.all(writers.map(() => server.client()));
  const load = [
    ...writers.map((writer, at) => writer.run(clients[at]!, () => over)),
    probe.run(await server.client(), "probe", () => over),
  ];
  expect(secrets.inClear(server)).toBe(true);
  expect(await command(server, "encryption", "bootstrap")).toMatchObject({ changed: true });
  expect(await command(server, "encryption", "enable-storage")).toMatchObject({ changed: true });
  const early = await runProgram(["encryption", "enable-log", "--data-dir", server.dataDir]);
  if (early.status !== 0) expect(early.output).toContain("CONTROL_CUTOVER_ORDER");
  await command(server, "keys", "rewrite", "0", "--wait");
  await pause(1000);
  const before = probe.lap();
  expect(await command(server, "encryption", "enable-log")).toMatchObject({
    changed: early.status !== 0,
  });
  const across = probe.lap();
  await pause(500);
  over = true;
  await Promise.all(load);
  console.log(`slowest reply: ${before.toFixed(1)} ms before, ${across.toFixed(1)} ms across`);
  // Only the long run expects a quiet machine.
  expect(across).toBeLessThan(Math.max(sized(5000, 100), 2 * before));
  expect([...writers.flatMap(({ wrong }) => wrong), ...probe.wrong]).toEqual([]);
  expect(await checkUnits(client, writers, keys + 1)).toEqual([]);
  await secrets.check(client, keys);
  expect(await secrets.found(server)).toEqual([]);
  expect((await server.stop()).status).toBe(0);
  expect(await secrets.found(server)).toEqual([]);
  expect((await server.refused()).output).toContain("ENCRYPTION_OFF_OVER_SEALED");
  server.flags = [];
  await server.start();
  const again = await server.client();
  expect(await checkUnits(again, writers, keys + 1)).toEqual([]);
  await secrets.check(again, keys);
  expect((await server.stop()).status).toBe(0);
  const verified = await server.run("verify", "--kek", `file:${server.kek}`);
  expect(verified.output).toMatch(/no corruption found/);
});

const steps = [
  ["encryption", "bootstrap"],
  ["encryption", "enable-storage"],
  ["keys", "rewrite", "0", "--wait"],
  ["encryption", "enable-log"],
];

test(`migration: kill -9 in every step (seed ${seed})`, { timeout: limit }, async () => {
  const small = ["--cache-bytes", "8mb", "--segment-bytes", "1mb", "--log-file-bytes", "512kb"];
  const server = await newServer(...small).start();
  const secrets = new Secrets(server);
  const dice = new Dice(seed);
  let client = await server.client();
  await secrets.load(client, 4000);
  const writers = [0, 1].map((number) => new Writer(number, seed + number));
  const begun = performance.now();
  await command(server, "encryption", "capability");
  const commandMs = performance.now() - begun;
  for (const step of steps) {
    for (const killed of sized([true, false], [true, true, false])) {
      let over = false;
      const clients = await Promise.all(writers.map(() => server.client()));
      const load = writers.map((writer, at) => writer.run(clients[at]!, () => over));
      // With --wait, the command would wait five minutes for a killed node to return.
      const words = step.filter((word) => !killed || word !== "--wait");
      const running = runProgram([...words, "--data-dir", server.dataDir]);
      // Kill the node about when the command reaches it, or a little later.
      if (killed) await pause((commandMs * (60 + dice.below(80))) / 100);
      else expect((await running).status, (await running).output).toBe(0);
      if (killed) await server.kill();
      over = true;
      await Promise.all([...load, running]);
      expect(writers.flatMap(({ wrong }) => wrong)).toEqual([]);
      if (killed) await restart(server);
      client.close();
      client = await server.client();
      expect(await checkUnits(client, writers, 4000), step.join(" ")).toEqual([]);
    }
  }
  await secrets.check(client, 4000);
  expect(await secrets.found(server)).toEqual([]);
  expect((await server.stop()).status).toBe(0);
  expect(await secrets.found(server)).toEqual([]);
});
