// Goal: `cluster recover --lost` keeps every write that the survivor has, even if it is killed in
// between, and neither a restored machine nor a returning majority serves clients.
// Method: one cluster of real processes, which each test leaves to the next.
// @module-tag salvage
import { randomBytes } from "node:crypto";
import { cpSync, readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { Machine } from "../support/machines.ts";
import { temporaryFolder } from "../support/server.ts";

const timeout = 300_000;
const shared = { kek: ["env:KEK"], backup: temporaryFolder() };
const [a, b, c] = [1, 2, 3].map(() => new Machine(shared));
const kek = randomBytes(32).toString("hex");
for (const one of [a, b, c]) one.environment.KEK = kek;
const recover = ["cluster", "recover", "--lost", `${a.host},${b.host}`];

test("a restored copy of the only machine does not start", { timeout }, async () => {
  await a.init("--setup-only").says("creating a new cluster");
  await a.kill();
  // A failure before the database exists leaves no member file behind.
  await b.init(`--backup=${b.dataDir}/inside`).fails("CONFIG_INVALID");
  expect(readdirSync(b.etcdDir)).toEqual([]);
  await a.init("--setup-only").says();
  await a.process.ended;
  const [old, current] = ["old", "current"].map((name) => join(temporaryFolder(), name));
  cpSync(a.folder, old, { recursive: true });
  await a.start("serve").call("SET", "after the copy", "1");
  await a.stop();
  renameSync(a.folder, current);
  renameSync(old, a.folder);
  await a.start("serve").fails("BACKUP_AHEAD");
  expect(a.process.printed).toBe("");
  renameSync(a.folder, old);
  renameSync(current, a.folder);
  await a.start("serve").says("is ready");
});

test("recover: it refuses while another machine responds", { timeout }, async () => {
  const token = await a.token();
  await Promise.all([b.join(token).says(), c.join(token).says()]);
  for (const one of [a, b, c])
    await until(() => one.file.voters.length === 3 && Object.keys(one.file.nodes).length === 3);
  const running = c.process;
  await c.start(...recover, "--yes").fails("RECOVERY_NOT_LOST");
  c.process = running;
  expect(await c.call("GET", "after the copy")).toBe("1");
});

test("recover: the writes that only the survivor's etcd has are kept", { timeout }, async () => {
  // Without the third machine, every acknowledged write is on the survivor.
  await b.kill();
  await a.call("SET", "without b", "1");
  // Otherwise, the log could drop entries that only the two lost stores have.
  const { appliedIndex } = (await a.admin.status()).node;
  await until(async () => (await c.admin.status()).node.appliedIndex >= appliedIndex);
  await c.admin.checkpoint({});
  process.kill(c.pidOf("node"), "SIGSTOP");
  for (let n = 0; n < 50; n++) await a.call("SADD", "set", String(n));
  await Promise.all([a.kill(), c.kill()]);
  await c.start(...recover).fails("CONFIRMATION_MISSING");
  const waiting = c.start("serve").process;
  await until(() => c.pidOf("etcd") > 0);
  await c.start(...recover, "--yes", "--recovery-wait-ms=3600000").says("the log is closed");
  expect(await waiting.ended).toMatchObject({ status: 0 });
  c.process.signal("SIGTERM");
  await c.fails("RECOVERY_UNFINISHED");
  await c.start("serve").fails("RECOVERY_UNFINISHED");
  await c.start(...recover, "--yes").says("starting a new etcd");
  await c.kill();
  await c.start(...recover, "--yes").says();
  expect(await c.call("SCARD", "set")).toBe("50");
  expect(c.file.etcdId).not.toBe(a.file.etcdId);
  expect(readdirSync(c.etcdDir).sort()).toEqual(["lock", c.file.folder, "member.json"]);
});

test("a returning majority stops, and can join as new machines", { timeout }, async () => {
  for (const one of [a, b]) one.start("serve");
  // The first one to stop takes the quorum from the other.
  await until(() => !a.process.alive || !b.process.alive);
  const first = a.process.alive ? b : a;
  await first.fails("MACHINE_SUPERSEDED");
  expect(a.process.printed + b.process.printed).toBe("");
  await Promise.all([a.kill(), b.kill()]);
  await first.start("serve").fails("MACHINE_SUPERSEDED");
  renameSync(first.dataDir, `${first.dataDir}.old`);
  await first.join(await c.token()).says();
  expect(await first.call("SCARD", "set")).toBe("50");
  await Promise.all([first.kill(), c.kill()]);
});
