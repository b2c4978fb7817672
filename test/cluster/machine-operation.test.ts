// Goal: the commands describe failed machines, and a cluster keeps its writes and its backup when
// it moves to an external etcd and back, as in docs/operations/machines.md.
// Method: one cluster of real processes, which each test leaves to the next.
// @module-tag salvage

import { renameSync } from "node:fs";
import { expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { Machine, newKek } from "../support/machines.ts";
import { untilReady } from "../support/program.ts";
import { temporaryFolder } from "../support/server.ts";

const timeout = 300_000;
const shared = { kek: [newKek()], backup: temporaryFolder() };
const all = [1, 2, 3].map(() => new Machine(shared));
const [a, b, c] = all;

/** Repeats a command until it prints the text, because a busy machine can seem to be down. */
async function prints(machine: Machine, command: string, text: string): Promise<string> {
  let output = "";
  const attempt = async (): Promise<boolean> => {
    ({ output } = await machine.run(...command.split(" ")));
    return output.includes(text);
  };
  await until(attempt, () => output);
  return output;
}

/** Adds a member to the set, and waits until all nodes have it and the backup is current. */
async function write(member: string, machines = all): Promise<void> {
  await a.call("SADD", "set", member);
  const statuses = () => Promise.all(machines.map(async (one) => (await one.admin.status()).node));
  const index = Math.max(...(await statuses()).map(({ appliedIndex }) => appliedIndex));
  await until(async () => (await statuses()).every(({ appliedIndex }) => appliedIndex >= index));
  await until(async () => (await statuses()).some(({ backup }) => backup?.state === "current"));
}

/** Stops the followers and then the leader. @returns the leader. */
async function stopAll(): Promise<Machine> {
  const { members } = await a.admin.getCluster({ runningOnly: true });
  const address = members.find(({ leads }) => leads)?.peerAddress;
  const leader = all.find((one) => one.address === address) ?? a;
  for (const one of all) if (one !== leader) await one.stop();
  await leader.stop();
  return leader;
}

test("status: it says whether the cluster can lose a machine", { timeout }, async () => {
  await a.init().says();
  await prints(a, "status", "cannot afford to lose a machine, because it has 1 of 3 machines");
  const token = await a.token();
  await Promise.all([b.join(token).says(), c.join(token).says()]);
  await prints(b, "cluster doctor", "can lose any one machine\nno problem was found");
  await prints(a, "health", "can lose any one machine");
  await until(() => Object.keys(a.file.nodes).length === 3);
  await write("own");
});

test("doctor: it names the machines that are down, and the remedy", { timeout }, async () => {
  await c.stop();
  const output = await prints(a, "health", `--replace ${c.address}`);
  expect(output).toContain("cannot afford to lose a machine");
  expect(output).not.toMatch(/cluster remove|etcd member/);
  await b.stop();
  await Promise.all([
    prints(a, "cluster doctor", `recover --lost ${[b.address, c.address].sort().join()}`),
    prints(a, "cluster status", "because it has no majority"),
  ]);
  await a.stop();
});

test("a cluster moves to an external etcd, and back", { timeout }, async () => {
  const etcd = await EtcdCluster.start();
  for (const one of all) {
    renameSync(one.etcdDir, `${one.etcdDir}.old`);
    one.configure({ etcd: etcd.endpoints, announce: one.host, bind: [one.host] }).start("serve");
  }
  await Promise.all(all.map((one) => one.says("WAITING")));
  expect(await a.run("cluster", "recover", "--nodes", "3")).toMatchObject({ status: 0 });
  await untilReady(...all);
  await write("external");

  const leader = await stopAll();
  for (const one of all) one.configure({ etcd: undefined });
  expect(await leader.run("cluster", "detach")).toMatchObject({ status: 0 });
  await leader.init().says();
  const follower = leader === a ? b : a;
  renameSync(follower.dataDir, `${follower.dataDir}.old`);
  await follower.join(await leader.token()).says();
  await write("back", [leader, follower]);
  expect(await follower.call("SORT", "set", "ALPHA")).toBe("back,external,own");
  expect((await leader.admin.getCluster()).members).toHaveLength(2);
  await Promise.all([leader.kill(), follower.kill()]);
});
