// Goal: the procedures of docs/operations/groups.md work as written, refuse the mistakes
// that the page names, and lose no acknowledged write.
// Method: one cluster of real processes grows from one etcd to three, under a writer. Each test
// continues with the cluster that the previous one has left.
// @module-tag etcd

import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { whyNotReady } from "../../scripts/cluster/ready.ts";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { settingsInToken } from "../../src/servers/admin/join-token.ts";
import { EtcdChannel } from "../../src/storage/log/etcd/client/channel.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { untilReady } from "../support/program.ts";
import { ServerError } from "../support/resp.ts";
import { type Ended, freePort, Server, temporaryFolder, writeKek } from "../support/server.ts";

/** Keys in the slots 3300, 7365, 11298 and 15495. */
const lists = ["{b}", "{c}", "{d}", "{a}"];
const kek = join(temporaryFolder(), "kek");
const backup = ["--backup", join(temporaryFolder(), "backup")];
const etcds: EtcdCluster[] = [];
const servers: Server[] = [];
const acknowledged = new Map(lists.map((list) => [list, [] as string[]]));
let writing: Promise<unknown>;
let isWriting = true;
/** Group 0 has one node, group 1 has two, and group 2 has one. */
let zero: Server;
let ones: Server[];
let two: Server;

const urlOf = (etcd: number): string => etcds[etcd].endpoints[0];
const homeIn = (etcd: number): string[] => ["--etcd", urlOf(etcd), "--directory-etcd", urlOf(0)];
const channelTo = (etcd: number): EtcdChannel =>
  new EtcdChannel({ connect: (url) => new GrpcConnection(url), endpoints: [urlOf(etcd)] });

async function flagsOf(group: number, founders: number, place: string[]): Promise<string[]> {
  const size = ["--founders", `${founders}`, "--copies", "1", "--recovery-wait-ms", "0"];
  return [
    ...place,
    "--group",
    `${group}`,
    "--peer-port",
    `${await freePort()}`,
    "--cluster-enabled=yes",
    ...size,
    ...backup,
  ];
}

async function add(group: number, founders: number, place: string[]): Promise<Server> {
  const server = new Server({ kek, flags: await flagsOf(group, founders, place) });
  servers.push(server);
  return server.start();
}

async function need(command: Promise<Ended>, status: number, text: string | RegExp = "") {
  const ended = await command;
  expect(ended.output).toMatch(text);
  expect(ended.status, ended.output).toBe(status);
}

/** @returns the reply, an error's message, or null if the connection has failed. */
async function send(server: Server, ...command: string[]): Promise<unknown> {
  const client = await server.client().catch(() => null);
  const reply = await client?.send(...command).catch(() => null);
  client?.close();
  return reply instanceof ServerError ? reply.message : (reply ?? null);
}

/** Offers each token to one node after the other, so a second owner of the slot would get some. */
async function write(list: string): Promise<void> {
  for (let n = 0; isWriting; n++) {
    const reply = await send(servers[n % servers.length], "RPUSH", list, `${n}`);
    if (typeof reply === "number") acknowledged.get(list)?.push(`${n}`);
    await pause(sized(200, 25));
  }
}

/** Waits for a new write to each list, and checks that the list has all acknowledged ones. */
async function checkWrites(): Promise<void> {
  for (const [list, tokens] of acknowledged) {
    const before = tokens.length;
    await until(() => tokens.length > before);
    const expected = [...tokens];
    let found: unknown;
    await until(async () => {
      const replies = await Promise.all(servers.map((one) => send(one, "LRANGE", list, "0", "-1")));
      found = replies.find(Array.isArray);
      return found !== undefined;
    });
    const isExpected = (token: string): boolean => expected.includes(token);
    expect((found as string[]).filter(isExpected), list).toEqual(expected);
  }
}

async function untilLeaders(count: number): Promise<void> {
  await until(async () => {
    const { status, output } = await zero.run("cluster", "slots", "--json");
    const groups: { leader: string }[] = status === 0 ? JSON.parse(output).groups : [];
    return groups.filter(({ leader }) => leader !== "").length === count;
  });
}

const move = (to: number, slots: string): Promise<void> =>
  need(zero.run("cluster", "move", "--from", "0", "--to", `${to}`, "--slots", slots), 0);

beforeAll(async () => {
  writeKek(kek);
  for (let n = 0; n < 3; n++) etcds.push(await EtcdCluster.start());
  zero = await add(0, 1, ["--etcd", urlOf(0)]);
  writing = Promise.all(lists.map(write));
});

afterAll(async () => {
  isWriting = false;
  await Promise.all(servers.map((server) => server.kill()));
  await Promise.all([writing, ...etcds.map((etcd) => etcd.stop())]);
});

test("several etcds: groups with new etcds join a running cluster, and take slots", async () => {
  ones = await Promise.all([add(1, 2, homeIn(1)), add(1, 2, homeIn(1))]);
  two = await add(2, 1, homeIn(2));
  await untilReady(zero, ...ones, two);
  await move(1, "7000-12000");
  await move(2, "15000-16383");
  await checkWrites();
  const token = settingsInToken((await two.run("cluster", "token", "--group", "2")).output.trim());
  expect(token).toMatchObject({ etcd: [urlOf(2)], directoryEtcd: [urlOf(0)] });

  const twin = new Server({ kek, flags: await flagsOf(1, 1, homeIn(2)) });
  await twin.spawn();
  await twin.untilPrinted("CLUSTER_NOT_FOUNDED");
  await twin.kill();
});

test("several etcds: key rotations, an erasure and an upgrade reach every group", async () => {
  for (const purpose of ["peer", "storage"]) await need(zero.run("keys", "rotate", purpose), 0);
  await untilReady(zero, ...ones, two);
  await until(async () => (await send(two, "SET", "{a}guest", "v")) === "OK");
  await need(zero.run("erase", "--prefix", "{a}guest", "--now", "--yes", "--wait"), 0, "erased");
  expect(await send(two, "EXISTS", "{a}guest")).toBe(0);
  await need(zero.run("upgrade"), 0, /is the newest one/);
  await checkWrites();
});

test("several etcds: a group moves to another etcd, and its old home stays closed", async () => {
  const recover = (...flags: string[]) =>
    ones[0].run("cluster", "recover", "--nodes", "2", ...flags);
  const restart = async (server: Server, etcd: number): Promise<void> => {
    await server.stop();
    server.flags = await flagsOf(1, 2, homeIn(etcd));
    await server.spawn();
    await server.untilPrinted("is WAITING");
  };
  await restart(ones[0], 2);
  await need(recover(), 1, "RECOVERY_HOME_CHANGED");
  await need(recover("--old-home", urlOf(1)), 1, "HOME_IN_USE");
  await need(recover("--home-destroyed"), 1, "RECOVERY_GROUP_RUNNING");
  await need(recover("--old-home", urlOf(0)), 1, "HOME_MISMATCH");
  await restart(ones[1], 2);
  await need(recover("--old-home", urlOf(1)), 0, "recovered: the log continues");
  await need(recover("--old-home", urlOf(1)), 0, "the log is intact");
  await checkWrites();

  await restart(ones[1], 1);
  await checkWrites();
  await ones[1].stop();
  ones[1].flags = await flagsOf(1, 2, homeIn(2));
  await ones[1].start();
  const old = channelTo(1);
  const keys = { key: Buffer.from("/strongroom/1/"), end: Buffer.from("/strongroom/10") };
  await old.transact({ success: [{ kind: "delete", ...keys }] }, 30_000).finally(() => old.close());
});

test("several etcds: groups serve and restart without the directory, and refill it", async () => {
  await etcds[0].stop();
  await two.stop();
  await two.start();
  await ones[0].untilPrinted("directory-unreachable");
  expect(await send(ones[0], "GET", "{a}guest")).toMatch(/^MOVED 15495/);
  for (const list of ["{c}", "{a}"]) {
    const tokens = acknowledged.get(list) as string[];
    const before = tokens.length;
    await until(() => tokens.length > before);
  }
  await etcds[0].interrupt("lose");
  await zero.untilPrinted("recovery-needed");
  // The test skips the wait of a recovery, during which the other groups would reach the new etcd.
  const directory = channelTo(0);
  const success = [{ kind: "get", key: Buffer.from("/strongroom/copy/1/leader") }] as const;
  const copies = async () => (await directory.transact({ success }, 30_000)).ranges[0].found;
  await until(async () => (await copies()).length > 0).finally(() => directory.close());
  await need(zero.run("cluster", "recover", "--nodes", "1"), 0, "recovered: the log continues");
  await untilReady(zero, ...ones, two);
  await until(
    async () => (await send(ones[0], "GET", "{a}guest")) === `MOVED 15495 127.0.0.1:${two.port}`,
  );
  await checkWrites();
});

test("several etcds: a point-in-time recovery restores every group", async () => {
  const time = new Date().toISOString();
  const dataDir = join(temporaryFolder(), "restored");
  const restore = ["restore", ...backup, "--cluster", "--time", time];
  // The restore is refused until every group has uploaded its entries up to that time.
  let last: Ended | undefined;
  const restores = async (): Promise<boolean> => {
    last = await new Server({ kek, dataDir }).run("backup", ...restore);
    return last.status === 0;
  };
  await until(restores, () => `${last?.output}`);
  expect(last?.output).toMatch(/group-0.*group-1.*group-2/s);
  const flags = await flagsOf(2, 1, homeIn(1));
  const drill = new Server({ kek, dataDir: join(dataDir, "group-2"), flags: flags.slice(0, -2) });
  await drill.spawn();
  await drill.untilPrinted("is WAITING");
  await need(drill.run("cluster", "recover", "--nodes", "1"), 1, "RECOVERY_GROUP_EXISTS");
  await drill.kill();
  await checkWrites();
});

test("several etcds: a lost group's log is closed before its slots get a new owner", async () => {
  const remove = (...flags: string[]) =>
    zero.run("cluster", "remove-group", "2", "--force", "--give-slots-to", "0", ...flags);
  // With another directory, the group looks lost, but still acknowledges writes.
  await two.stop();
  two.flags = await flagsOf(2, 1, ["--etcd", urlOf(2)]);
  await two.start();
  await untilLeaders(2);
  await expect.poll(() => whyNotReady([zero, two])).toContain("the nodes disagree");
  await until(async () => (await remove()).output.includes("GROUP_HOME_UNKNOWN"));
  await need(remove("--home", urlOf(2)), 1, "HOME_IN_USE");
  await checkWrites();

  await two.kill();
  acknowledged.set("{a}", []);
  await need(remove("--home", urlOf(1)), 1, "HOME_MISMATCH");
  await need(remove("--home", urlOf(2)), 0, "group 2 has been removed");
  two.flags = await flagsOf(2, 1, homeIn(2));
  await two.spawn();
  await two.untilPrinted("is WAITING");
  await need(two.run("cluster", "recover", "--nodes", "1"), 1, "RECOVERY_GROUP_REMOVED");
  await checkWrites();
});
