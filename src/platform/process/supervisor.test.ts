import { once } from "node:events";
import type { Readable } from "node:stream";
import { expect, test } from "vitest";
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

test("supervisor: a tied process is killed when its pipe to the parent closes", async () => {
  const stdio = ["ignore", "ignore", "ignore"] as const;
  const { child, ended } = new Supervisor().start("etcd", {
    argv: ["sleep", "600"],
    stdio,
    isTied: true,
  });
  child.stdio[3]?.destroy();
  await ended;
  expect(child.signalCode).toBe("SIGKILL");
});
