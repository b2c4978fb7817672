// Goal: an operator takes a single node into a cluster, through an etcd restore, and back to a
// single node, with the commands of the operations pages. No acknowledged write is lost.
// @module-tag etcd

import { cpSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { startProgram, untilReady } from "../support/program.ts";
import { type Ended, freePort, runProgram, Server, temporaryFolder } from "../support/server.ts";

async function count(server: Server, times: number): Promise<unknown> {
  const client = await server.client();
  const replies = Array.from({ length: times }, () => client.call("INCR", "n"));
  return (await Promise.all(replies).finally(() => client.close())).at(-1);
}

async function need(command: Promise<Ended>, status: number, text: string | RegExp): Promise<void> {
  const ended = await command;
  expect(ended.output).toMatch(text);
  expect(ended.status).toBe(status);
}

test("recovery: from a single node to a cluster, through a restored etcd, and back", async () => {
  const etcd = await EtcdCluster.start();
  const place = ["--etcd", etcd.endpoints[0]];
  const flags = async (): Promise<string[]> => {
    const ports = ["--peer-port", String(await freePort())];
    return [...place, ...ports, "--founders", "2", "--recovery-wait-ms", "0"];
  };
  const a = await new Server({ flags: ["--flush-interval-ms", "600000"] }).start();
  await count(a, 120);
  await a.kill();
  a.flags = await flags();
  await need(a.refused(), 1, "strongroom cluster attach");
  await need(a.run("cluster", "attach"), 0, "cluster recover --nodes 1");
  await a.spawn();
  await a.untilPrinted("is WAITING");
  await need(a.run("cluster", "doctor"), 3, /waits: \[LOG_LOST\].*cluster recover/);
  await need(a.run("cluster", "slots"), 1, "[LOG_LOST]");
  await need(a.run("cluster", "recover", "--nodes", "1"), 0, "recovered: the log continues");
  await untilReady(a);
  const b = await new Server({ kek: a.kek, flags: await flags() }).start();
  expect(await count(b, 10)).toBe(130);

  await b.stop();
  await etcd.interrupt("save");
  await a.stop();
  await a.start();
  expect(await count(a, 10)).toBe(140);
  await a.stop();
  await etcd.interrupt("restore");
  await need(runProgram(["cluster", "close", ...place]), 0, /group 0 is closed\n/);
  await b.spawn();
  await b.untilPrinted("is WAITING");
  const recovery = b.run("cluster", "recover", "--nodes", "2");
  await a.spawn();
  await need(recovery, 0, "recovered: the log continues");
  await untilReady(b);
  expect(await count(b, 10)).toBe(150);

  const appliedOf = async (server: Server) => (await server.status()).appliedIndex as number;
  const newest = await appliedOf(a);
  await until(async () => (await appliedOf(b)) >= newest);
  await b.stop();
  const copy = new Server({ kek: a.kek, dataDir: join(b.folder, "copy") });
  cpSync(b.dataDir, copy.dataDir, { recursive: true });
  await need(copy.run("verify"), 0, "no corruption found");
  await need(copy.refused(), 1, "strongroom cluster detach");
  await need(copy.run("cluster", "detach"), 0, /log index \d+/);
  expect(await count(await copy.start(), 1)).toBe(151);
  await Promise.all([a.stop(), copy.stop(), etcd.stop()]);
});

test("restore: each mistake on the way into a cluster is named at its own step", async () => {
  const etcd = await EtcdCluster.start();
  const backup = ["--backup", temporaryFolder()];
  const original = await new Server({ password: "one", flags: backup }).start();
  await count(original, 3);
  await original.stop();
  const settings = [...backup, "--etcd", etcd.endpoints[0]];
  const flags = [...settings, "--peer-port", String(await freePort())];
  const copy = new Server({ kek: original.kek, password: "two", flags });
  await need(copy.run("backup", "restore", ...settings), 0, "run `strongroom cluster attach");
  await need(copy.run("cluster", "attach", ...settings), 0, "cluster recover");
  await need(copy.refused(), 1, "RESTORE_SETTINGS_DIFFER");

  copy.flags = [...flags, "--prefer-settings", "startup"];
  await copy.spawn();
  await copy.untilPrinted("is WAITING");
  const words = ["cluster", "recover", "--nodes", "1", "--data-dir", copy.dataDir];
  const recovery = startProgram([...words, "--state-dir", copy.stateDir]);
  await recovery.untilPrinted("the log is closed");
  await copy.kill();
  await need(recovery.exit(), 1, "RECOVERY_INTERRUPTED");
  await etcd.stop();
});
