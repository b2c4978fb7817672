// @module-tag slow
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import type { Readable } from "node:stream";
import { expect, test } from "vitest";
import { until } from "../testing/wait.ts";
import { Supervisor } from "./supervisor.ts";

test("supervisor: etcd is stopped only after the node has ended", async () => {
  const supervisor = new Supervisor();
  const etcd = supervisor.start("etcd", { argv: ["sleep", "600"], stdio: [] });
  const argv = ["sh", "-c", "trap '' TERM; echo; read line"];
  const node = supervisor.start("node", { argv, stdio: ["pipe", "pipe", "ignore"], isTied: true });
  await once(node.child.stdout as Readable, "data");
  const stopped = supervisor.stop();
  expect([node.child.killed, etcd.child.killed]).toEqual([true, false]);
  node.child.stdin?.end("\n");
  await stopped;
  expect([await node.ended, await etcd.ended]).toEqual([0, null]);
});

test("supervisor: the watcher of a tied process is restarted, and is never an orphan", async () => {
  const stdio = ["pipe", "ignore", "ignore"] as const;
  const { child, ended } = new Supervisor().start("etcd", { argv: ["cat"], stdio, isTied: true });
  const search = ["-P", String(process.pid), "-f", `KILL ${child.pid}$`];
  const watcher = (): number => Number(String(spawnSync("pgrep", search).stdout));
  await until(() => watcher() > 0);
  const first = watcher();
  process.kill(first, "SIGKILL");
  await until(() => ![0, first].includes(watcher()));
  child.stdin?.end();
  expect(await ended).toBe(0);
  await until(() => watcher() === 0);
});
