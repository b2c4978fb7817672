// Goal: no file and no output contains readable user data: not after a mixed workload with rotation
// and compaction, not while the node runs, and not after SIGKILL or SIGTERM. Old ciphertext
// disappears: after its data is overwritten, no segment under the old key remains.

import { randomBytes } from "node:crypto";
import { lstatSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { expect, test } from "vitest";
import { patternsOf, scanFile } from "../../src/cli/scan.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { innerFiles, withOuterLayer } from "../../src/storage/store/testing/outer-layer.ts";
import { runProgram } from "../support/commands.ts";
import { filesBelow, scanData } from "../support/inner-files.ts";
import { type Client, ServerError } from "../support/resp.ts";
import { Server } from "../support/server.ts";

const disk = new NodeDisk();
const canary = (what: string) => `${what}-${randomBytes(9).toString("base64url")}`;
const canaries = {
  key: canary("KeyName"),
  value: canary("Value"),
  appended: canary("Appended"),
  transaction: canary("Transaction"),
  deleted: canary("Deleted"),
  expired: canary("Expired"),
  client: canary("ClientName"),
  password: canary("Password"),
  unknown: canary("Unknown"),
  user: canary("User"),
  userPassword: canary("UserPassword"),
  pattern: canary("Pattern"),
  field: canary("Field"),
  fieldValue: canary("FieldValue"),
  member: canary("Member"),
  item: canary("Item"),
  scored: canary("Scored"),
  /** The bytes of a score are this text. With a leading "-", it would pass for a flag. */
  score: `S${randomBytes(6).toString("base64url").slice(1)}`,
  /** The same score in decimal. */
  scoreText: "",
};
canaries.scoreText = String(Buffer.from(canaries.score).readDoubleBE());
const patterns = patternsOf(Object.values(canaries));

/** Changes small collections, and large ones that have pages of their own. */
async function writeCollections(client: Client): Promise<void> {
  const { key, field, fieldValue, member, item, scored, scoreText } = canaries;
  for (const count of [3, 300]) {
    const each = (make: (n: number) => string[]) =>
      Array.from({ length: count }, (_, n) => make(n));
    const name = (type: string) => `${key}:${type}${count}`;
    const fields = each((n) => [`${field}${n}`, fieldValue.repeat(1 + (n % 50))]).flat();
    await client.call("HSET", name("hash"), ...fields);
    await client.call("SADD", name("set"), ...each((n) => [`${member}${n}`]).flat());
    await client.call("RPUSH", name("list"), ...each((n) => [`${item}${n}`]).flat());
    const members = each((n) => [scoreText, `${scored}${n}`]).flat();
    await client.call("ZADD", name("sorted"), ...members);
    await client.call("COPY", name("hash"), name("copy"), "REPLACE");
    await client.call("SAVE");
    await client.call("DEL", name("copy"));
    await client.call("SPOP", name("set"), "2");
    await client.send("HINCRBY", name("hash"), `${field}0`, "1");
  }
}

async function writeAll(client: Client): Promise<void> {
  const { key, value } = canaries;
  await client.call("CLIENT", "SETNAME", canaries.client);
  const { user, userPassword, pattern } = canaries;
  await client.call("ACL", "SETUSER", user, "on", `>${userPassword}`, `~${pattern}*`, "+@all");
  for (let at = 0; at < 60; at++) {
    await client.call("SET", `${key}:${at}`, `${value} `.repeat(1 + at * 20));
    await client.call("SET", `${key}:x${at}`, canaries.expired.repeat(9), "PX", 100);
    await client.call("SET", `${key}:d${at}`, canaries.deleted.repeat(9));
    await client.call("DEL", `${key}:d${at}`);
  }
  for (let at = 0; at < 40; at++) await client.call("APPEND", `${key}:a`, canaries.appended);
  await writeCollections(client);
  await client.call("MULTI");
  await client.call("SET", `${key}:t`, canaries.transaction);
  await client.call("EXEC");
  for (const odd of [
    [canaries.unknown, value],
    ["SET", key],
    ["INCR", `${key}:0`],
  ])
    expect(await client.send(...odd)).toBeInstanceOf(ServerError);
  await client.call("SLOWLOG", "GET");
}

/** All readable user data and all wrong file modes. */
async function problemsOf(server: Server): Promise<string[]> {
  const { findings, files } = await scanData(server, patterns);
  expect(files).toBeGreaterThan(2);
  const names = Object.keys(canaries);
  const places = findings.map((one) => `${names[one.text - 1]} as ${one.form} in ${one.path}`);
  const output = join(server.folder, "output");
  writeFileSync(output, server.process?.output ?? "", "latin1");
  const printed = scanFile(disk, output, patterns);
  places.push(...printed.map(({ pattern }) => `${names[pattern.text - 1]} in the output`));
  for (const entry of readdirSync(server.dataDir, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    const mode = lstatSync(path).mode & 0o777;
    if (mode !== (entry.isDirectory() ? 0o700 : 0o600))
      places.push(`${relative(server.dataDir, path)} has mode ${mode.toString(8)}`);
  }
  if ((lstatSync(server.dataDir).mode & 0o777) !== 0o700) places.push("mode of the data directory");
  return places;
}

const small = ["--segment-bytes", "1mb", "--log-file-bytes", "512kb", "--cache-bytes", "4mb"];

test("privacy: no canary in any file or output; files 0600, folders 0700", async () => {
  const server = await new Server({ flags: small, password: canaries.password }).start();
  const client = await server.client();
  await writeAll(client);
  await client.call("SAVE");
  for (const purpose of ["storage", "log"]) {
    const rotated = await server.run("rotate-dek", purpose);
    expect(rotated.status, rotated.output).toBe(0);
    await writeAll(client);
    await client.call("SAVE");
  }
  await pause(300);
  expect(await problemsOf(server)).toEqual([]);
  await server.kill();
  expect(await problemsOf(server)).toEqual([]);
  await server.start();
  const again = await server.client();
  expect(await again.call("GET", `${canaries.key}:0`)).toBe(`${canaries.value} `);
  const scored = await again.call("ZRANGE", `${canaries.key}:sorted300`, "0", "0", "WITHSCORES");
  expect(Number((scored as string[])[1])).toBe(Number(canaries.scoreText));
  again.close();
  const stopped = await server.stop();
  expect(stopped.status).toBe(0);
  expect(await problemsOf(server)).toEqual([]);
  const verified = await server.run("verify", "--scan", ...Object.values(canaries));
  expect(verified.output).toMatch(/found 0/);
  expect(verified.output).toMatch(/no corruption found/);
  expect(verified.status, verified.output).toBe(0);
});

test("privacy: the search finds plaintext if there is any", async () => {
  const server = await new Server({ flags: ["--encryption", "off"] }).start();
  const client = await server.client();
  await client.call("SET", canaries.key, canaries.value);
  await client.call("SAVE");
  client.close();
  await server.stop();
  const verified = await server.run("verify", "--scan", canaries.key, canaries.value);
  expect(verified.output).toMatch(/FOUND text 1 \(raw\)/);
  expect(verified.output).toMatch(/FOUND text 2 \(raw\)/);
  expect(verified.output).not.toContain(canaries.value);
  expect(verified.status).toBe(1);
});

test("privacy: after rotation and compaction no segment under the old key remains", async () => {
  const server = await new Server({ flags: small }).start();
  const client = await server.client();
  const fill = async (text: string) => {
    for (let at = 0; at < 3000; at += 50)
      await Promise.all(
        client.sendAll(
          Array.from({ length: 50 }, (_, n) => ["SET", `k${at + n}`, `${text}${n}`.repeat(100)]),
        ),
      );
    await client.call("SAVE");
  };
  await fill("old");
  const { active } = (await server.status()) as unknown as { active: { storage: number } };
  expect((await server.run("rotate-dek", "storage")).status).toBe(0);
  await fill("new");
  await fill("newer");
  const old = async () => (await server.status()).keys.find((key) => key.id === active.storage);
  await expect
    .poll(async () => (await old())?.bytes ?? 0, { timeout: 30_000, interval: 500 })
    .toBe(0);
  expect((await old())?.records ?? 0).toBe(0);
  expect(await client.call("GET", "k7")).toBe("newer7".repeat(100));
  client.close();
  expect((await server.stop()).status).toBe(0);
});

test("privacy: the search looks below the outer layer, or says that it cannot", async () => {
  const server = await new Server().start();
  await server.stop();
  const files = filesBelow(server.dataDir);
  const keks = [readFileSync(server.kek)];
  for (const [path, inner] of innerFiles(files, keks)) {
    if (!/1\.(segment|hint)$/.test(path)) continue;
    inner.write(canaries.value, inner.length - canaries.value.length);
    writeFileSync(path, withOuterLayer(files, path, inner, keks));
  }
  const words = ["verify", "--data-dir", server.dataDir, "--scan", canaries.value];
  const scan = async ({ spec } = server) =>
    (await runProgram(words, { STRONGROOM_KEK: spec })).output;
  const found = /raw, below the outer layer\) in store\/0+1.segment/;
  const offline = await scan();
  expect(offline).toMatch(found);
  expect(offline).toMatch(/raw, below the outer layer\) in store\/0+1.hint/);
  const withOtherKek = await scan(new Server());
  expect(withOtherKek).toMatch(/found 0\nnot searched: .*outer layer of 2 store file/);
  await server.start();
  expect(await scan()).toMatch(found);
  await server.stop();
});
