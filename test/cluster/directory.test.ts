// Goal: a cluster works with a dedicated directory when every etcd has its own credentials, and the
// directory's copies follow retirements and restores.
// Method: two groups of one real process each. The directory and the home of group 1 require TLS,
// a client certificate and a login. Each test continues where the previous one has ended.
// @module-tag etcd
// @module-tag openssl

import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { GrpcConnection } from "../../src/platform/net/grpc.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { EtcdChannel, type EtcdServers } from "../../src/storage/log/etcd/client/channel.ts";
import { MessageWriter } from "../../src/storage/log/etcd/client/protobuf.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { createCertificates, requireLogin } from "../support/etcd-access.ts";
import { untilReady } from "../support/program.ts";
import { freePort, runProgram, Server, temporaryFolder, writeKek } from "../support/server.ts";

const kek = join(temporaryFolder(), "kek");
const backup = ["--backup", join(temporaryFolder(), "backup")];
const environment = { STRONGROOM_DIRECTORY_ETCD_PASSWORD: "of the directory" };
const etcds: EtcdCluster[] = [];
const servers: Server[] = [];
let directory: Awaited<ReturnType<typeof startSecured>>;
let firstHome: typeof directory;
let shared: string[];
let zero: Server;
let one: Server;

async function startSecured(password: string) {
  const { tls, clientTls, clientFiles } = createCertificates();
  const etcd = await EtcdCluster.start({ tls, clientTls });
  etcds.push(etcd);
  await requireLogin(etcd, "/strongroom", password);
  const credentials = (prefix: string): string[] =>
    Object.entries({ ...clientFiles, user: "node" }).flatMap(([name, value]) => [
      `${prefix}-${name}`,
      value,
    ]);
  const login = { user: "node", password };
  const connect = () => new GrpcConnection(etcd.endpoints[0], clientTls);
  const access = { connect, endpoints: etcd.endpoints, login };
  return { etcd, url: etcd.endpoints[0], credentials, access, password };
}

async function flagsOf(group: number, home: string[]): Promise<string[]> {
  const place = ["--directory-etcd", directory.url, ...directory.credentials("--directory-etcd")];
  const size = `--groups 2 --group ${group} --founders 1 --copies 1 --recovery-wait-ms 0`;
  return [...home, ...place, ...size.split(" "), "--peer-port", `${await freePort()}`, ...backup];
}

async function untilWaiting(server: Server): Promise<void> {
  await server.spawn();
  await server.untilPrinted("is WAITING");
}

/** A recovered node leads, and is announced to other groups, before it opens its client port. */
async function untilRouted(): Promise<void> {
  await untilReady(one);
  const client = await zero.client();
  const reply = () => client.send("GET", "a").then((found) => (found as Error).message);
  await until(async () => (await reply()) === `MOVED 15495 127.0.0.1:${one.port}`);
  client.close();
}

/** @returns the response with the copy of the keyring document of group 0, or the error. */
async function copiedDocument(revision = 0, etcd: EtcdServers = directory.access): Promise<string> {
  const channel = new EtcdChannel(etcd);
  const range = new MessageWriter().data(1, Buffer.from("/strongroom/copy/0/keyring"));
  const answer = channel.call("/etcdserverpb.KV/Range", range.integer(4, revision), 30_000);
  return answer.then(String, String).finally(() => channel.close());
}

beforeAll(async () => {
  writeKek(kek);
  directory = await startSecured(environment.STRONGROOM_DIRECTORY_ETCD_PASSWORD);
  firstHome = await startSecured("of the home");
  etcds.push(await EtcdCluster.start());
  shared = ["--etcd", etcds[2].endpoints[0]];
  const home = ["--etcd", firstHome.url, ...firstHome.credentials("--etcd")];
  const both = { ...environment, STRONGROOM_ETCD_PASSWORD: firstHome.password };
  zero = new Server({ kek, environment, flags: await flagsOf(0, shared) });
  one = new Server({ kek, environment: both, flags: await flagsOf(1, home) });
  servers.push(zero, one);
  await Promise.all(servers.map((server) => server.start()));
});

afterAll(async () => {
  await Promise.all(servers.map((server) => server.kill()));
  await Promise.all(etcds.map((etcd) => etcd.stop()));
});

test("directory: groups find each other, and one moves out of an etcd with a login", async () => {
  await untilRouted();
  const writer = await one.client();
  await writer.call("SET", "a", "kept");
  writer.close();
  const oldHome = ["--old-home", firstHome.url, ...firstHome.credentials("--home")];
  const recover = async (flags: string[], password = firstHome.password) => {
    const command = ["cluster", "recover", "--nodes", "1", "--data-dir", one.dataDir, ...flags];
    return (await runProgram(command, { STRONGROOM_HOME_PASSWORD: password })).output;
  };
  const before = one;
  const { dataDir } = one;
  const moved = new Server({ kek, environment, dataDir, flags: await flagsOf(1, shared) });
  servers.push(moved);
  const switchTo = async (server: Server): Promise<void> => {
    await one.stop();
    one = server;
    await untilWaiting(one);
  };
  await switchTo(moved);
  expect(await recover(oldHome, "wrong")).toContain("LOG_ACCESS_DENIED");
  // This fails after it has closed the old log, and the operator goes back.
  expect(await recover([...oldHome, "--from", "typo"])).toContain("CLUSTER_NODE_UNKNOWN");
  await switchTo(before);
  expect(await recover([])).toContain("RECOVERY_GROUP_MOVED");
  expect(await recover(["--cancel-move"])).toContain("recovered: the log continues");
  await switchTo(moved);
  expect(await recover(oldHome)).toContain("recovered: the log continues");
  await untilRouted();
});

test("directory: a move after a kill is refused, and its advice keeps the last write", async () => {
  const { dataDir, flags } = one;
  await one.stop();
  one.flags = [...flags, "--flush-interval-ms", "3600000"];
  const writer = await (await one.start()).client();
  await until(async () => (await writer.send("SET", "{a}last", "only in etcd")) === "OK");
  await one.kill();
  one.flags = flags;

  const newHome = await EtcdCluster.start();
  const newFlags = await flagsOf(1, ["--etcd", newHome.endpoints[0]]);
  const moved = new Server({ kek, environment, dataDir, flags: newFlags });
  servers.push(moved);
  await untilWaiting(moved);
  const refused = await moved.run("cluster", "recover", "--nodes", "1", "--old-home", shared[1]);
  expect(refused.output).toMatch(/RECOVERY_MOVE_INCOMPLETE.*--cancel-move/s);
  expect(refused.output).not.toContain("--from");
  await moved.stop();
  await newHome.stop();

  await untilWaiting(one);
  const cancelled = await one.run("cluster", "recover", "--nodes", "1", "--cancel-move");
  expect(cancelled.status, cancelled.output).toBe(0);
  await untilRouted();
  const reader = await one.client();
  expect(await reader.call("GET", "{a}last")).toBe("only in etcd");
  reader.close();
});

test("directory: a retirement does not succeed while the directory has the key", async () => {
  await zero.rotate("log");
  await directory.etcd.stop();
  const retire = () => zero.run("keys", "retire", "2", "--group", "0", "--yes");
  const refused = await retire();
  expect(refused.output).toContain("DIRECTORY_UNREACHABLE");
  expect(refused.status).not.toBe(0);
  await directory.etcd.restart();
  expect(await retire()).toMatchObject({ status: 0 });
  expect(await copiedDocument()).toContain('"retired"');
});

test("directory: a retirement reaches the copy that a forgotten flag left behind", async () => {
  const home = { endpoints: [shared[1]], connect: () => new GrpcConnection(shared[1]) };
  const flags = [...shared, "--groups", "2", "--copies", "1", "--peer-port", `${await freePort()}`];
  const forgetful = new Server({ kek, dataDir: zero.dataDir, flags: [...flags, ...backup] });
  servers.push(forgetful);
  await zero.stop();
  await forgetful.start();
  await until(async () => (await copiedDocument(0, home)).includes('"active"'));
  await forgetful.stop();
  await zero.start();
  const retiredKeys = async () => (await copiedDocument(0, home)).split('"retired"').length;
  const before = await retiredKeys();
  await zero.rotate("storage");
  for (const command of ["rewrite 1 --wait", "retire 1 --yes"]) {
    const { status, output } = await zero.run("keys", ...command.split(" "), "--group", "0");
    expect(status, output).toBe(0);
  }
  expect(await retiredKeys()).toBeGreaterThan(before);
});

test("directory: other groups accept a restored group whose peer key they had seen", async () => {
  const rotate = () => one.run("keys", "rotate", "peer", "--group", "1");
  await one.stop();
  const dataDir = join(temporaryFolder(), "restored");
  const restored = await new Server({ kek, dataDir }).run(
    "backup",
    "restore",
    ...backup,
    "--cluster",
  );
  expect(restored.status, restored.output).toBe(0);
  await one.start();
  for (let n = 0; n < 2; n++) expect(await rotate()).toMatchObject({ status: 0 });
  await untilRouted();
  await one.stop();

  const home = await EtcdCluster.start();
  etcds.push(home);
  const flags = await flagsOf(1, ["--etcd", home.endpoints[0]]);
  one = new Server({ kek, environment, dataDir: join(dataDir, "group-1"), flags });
  servers.push(one);
  await untilWaiting(one);
  const replace = ["--nodes", "1", "--replace-group", "--old-home", shared[1]];
  const { output } = await one.run("cluster", "recover", ...replace);
  expect(output).toContain("recovered: the log continues");
  await untilRouted();
  const reader = await one.client();
  expect(await reader.call("GET", "a")).toBe("kept");
  reader.close();
});

test("directory: the leaders discard its old revisions", async () => {
  await until(async () => (await copiedDocument(2)).includes("has been compacted"));
});

test("directory: `cluster close` names a group that has another home, and skips it", async () => {
  const place = ["--etcd", etcds[3].endpoints[0], "--directory-etcd", directory.url];
  const { output } = await runProgram(["cluster", "close", ...place, "--groups", "2"]);
  expect(output).toMatch(/group 0 has no log in this etcd.*not closed/);
  expect(output).toContain("the log of group 1 is closed");
});
