// Goal: the commands describe failed machines, and a cluster keeps its writes and its backup when
// it moves to an external etcd and back, as in docs/operations/cluster.md.
// Method: one cluster of real processes, which each test leaves to the next.
// @module-tag salvage

import { cpSync, renameSync, rmSync } from "node:fs";
import { expect, test } from "vitest";
import { clientUrlOf } from "../../src/cluster/machines/addresses.ts";
import { credentialsOf } from "../../src/cluster/machines/authority.ts";
import { unwrapSecret } from "../../src/cluster/machines/member-file.ts";
import { openKek } from "../../src/crypto/kek/open.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { GrpcConnection, GrpcError } from "../../src/platform/net/grpc.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { atMember, statusOf, walSyncsOf } from "../../src/storage/log/etcd/client/maintenance.ts";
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

/** The machine with etcd's leader. Its member must also report its syncs. */
async function etcdLeader(): Promise<Machine> {
  const kek = await openKek(shared.kek[0]);
  const secret = await unwrapSecret(a.file, [kek]).finally(() => kek.close());
  const tls = credentialsOf({ file: a.file, secret }, systemRandom);
  const connect = (url: string) => new GrpcConnection(url, tls);
  const servers = { connect, endpoints: [] };
  let found: Machine | undefined;
  await until(async () => {
    const status = await atMember(servers, clientUrlOf(a.address), statusOf);
    const id = status instanceof GrpcError ? "" : status.leader.toString(16);
    found = all.find(({ file }) => file.memberId === id);
    const syncs = found && (await walSyncsOf(servers, clientUrlOf(found.address)));
    return (syncs?.totalMs ?? 0) > 0;
  });
  return found as Machine;
}

test("health: it names a slow machine, and the command that relieves it", { timeout }, async () => {
  const slow = await etcdLeader();
  const other = slow === a ? b : a;
  const nodeId = a.file.nodes[slow.address];
  expect(await other.run("cluster", "failover", slow.address)).toMatchObject({ status: 0 });
  const pid = slow.pidOf("node");
  let isSlow = true;
  const throttling = (async () => {
    for (; isSlow; await pause(150)) {
      process.kill(pid, "SIGSTOP");
      await pause(600);
      process.kill(pid, "SIGCONT");
    }
  })();
  const command = `cluster failover --away-from ${nodeId}`;
  try {
    const isNamed = ({ what }: { what: string }) => what.includes(`${slow.address} is slow`);
    await until(async () => {
      await pause(1000);
      return (await other.admin.getHealth({})).alarms.some(isNamed);
    });
    await prints(other, "health", command);
    const { status, output } = await other.run(...command.split(" "));
    expect(status, output).toBe(0);
  } finally {
    isSlow = false;
    await throttling;
  }
  const { members } = await other.admin.getCluster({ runningOnly: true });
  const leader = members.find(({ leads }) => leads)?.peerAddress;
  expect(leader).not.toBe(slow.address);
  expect((await etcdLeader()).address).toBe(leader);
});

test("snapshots: machines that all return to an earlier time wait", { timeout }, async () => {
  const stopTogether = () => Promise.all(all.map((one) => one.stop()));
  const startAll = (text: string) => Promise.all(all.map((one) => one.start("serve").says(text)));
  await stopTogether();
  for (const { folder } of all) cpSync(folder, `${folder}.snapshot`, { recursive: true });
  await startAll("is ready");
  await a.call("SET", "after the snapshot", "1");
  await stopTogether();
  for (const { folder } of all) {
    renameSync(folder, `${folder}.current`);
    renameSync(`${folder}.snapshot`, folder);
  }
  await startAll("Strongroom 1.");
  await prints(a, "health", "etcd may have been restored");
  await expect(a.callOnce("GET", "after the snapshot")).rejects.toThrow();
  await stopTogether();
  for (const { folder } of all) {
    rmSync(folder, { recursive: true });
    renameSync(`${folder}.current`, folder);
  }
  await startAll("is ready");
  expect(await a.call("GET", "after the snapshot")).toBe("1");
});

test("doctor: it names the machines that are down, and the remedy", { timeout }, async () => {
  await c.stop();
  const output = await prints(a, "health", `--replace ${c.address}`);
  expect(output).toContain("cannot afford to lose a machine");
  expect(output).not.toMatch(/cluster remove|etcd member/);
  await prints(a, `cluster failover --away-from ${a.file.nodes[c.address]}`, "leads group 0");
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
