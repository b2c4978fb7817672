// Goal: the console of one node shows and manages a whole cluster, even when a leader dies.
// Method: Chromium drives the pages of a real cluster: group 0 has two nodes, and group 1 has one
// node and its own etcd.
// @module-tag chromium
// @module-tag etcd
import { join } from "node:path";
import type { Route } from "playwright-core";
import { beforeAll, expect, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { settingsInToken } from "../../src/servers/admin/join-token.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { EtcdCluster } from "../support/etcd.ts";
import { freePort, Server, temporaryFolder, writeKek } from "../support/server.ts";

const folder = temporaryFolder();
const kek = join(folder, "kek");
let own: Server;
let other: Server;
let alone: Server;
let etcd: EtcdCluster;
let home: EtcdCluster;
let operator: Visitor;
let data: DataPage;

async function call(server: Server, ...words: string[]): Promise<unknown> {
  const client = await server.client();
  return client.call(...words).finally(() => client.close());
}

const address = ({ port }: Server): string => `127.0.0.1:${port}`;
const tile = (server: Server) => operator.page.getByRole("listitem", { name: address(server) });
const leads = async (server: Server) => ((await call(server, "ROLE")) as string[])[0] === "master";
const isLeader = (server: Server) => operator.sees(/^leader$/, tile(server));

/** Presses Save, and waits for the node's answer. */
async function isSaved(visitor: Visitor): Promise<boolean> {
  const answer = visitor.page.waitForResponse(/ChangeUser$/);
  await visitor.press("Save");
  return (await answer).ok();
}

beforeAll(async () => {
  etcd = await EtcdCluster.start();
  home = await EtcdCluster.start();
  writeKek(kek);
  const start = async (group: number, founders: number): Promise<Server> => {
    const settings = {
      etcd: (group === 0 ? etcd : home).endpoints[0],
      "directory-etcd": etcd.endpoints[0],
      backup: join(folder, "backup"),
      groups: 2,
      copies: 1,
    };
    const all = { ...settings, group, founders, "peer-port": await freePort() };
    const flags = Object.entries(all).flatMap(([name, value]) => [`--${name}`, String(value)]);
    const risks = ["kek-on-same-disk", "backup-on-data-disk", "no-password", "no-drill", "swap"];
    for (const risk of [...risks, "single-kek"]) flags.push("--accept-risk", risk);
    return new Server({ kek, flags }).start();
  };
  [own, other, alone] = await Promise.all([start(0, 2), start(0, 2), start(1, 1)]);
  await until(async () => (await leads(own)) || leads(other));
  if (await leads(own)) [own, other] = [other, own];
  // Slot 3300.
  const write = () => call(other, "MSET", "{b}1", "x", "{b}2", "x", "{b}3", "x");
  await until(() => write().then(Boolean, () => false));
  operator = await Visitor.operator(own.dataDir);
});

test("cluster: a follower's charts show the writes that its leader runs", async () => {
  const legend = (name: string) => operator.page.getByRole("region", { name }).textContent();
  const whileWriting = (name: string) => async () => {
    await call(other, "SET", "{b}1", "x");
    return legend(name);
  };
  await expect.poll(whileWriting("Commands per second")).toMatch(/Writes\s*[1-9]/);
  await expect.poll(whileWriting("Latency")).toMatch(/Write p99\s*\d/);
});

test("cluster: a follower shows all groups, their backups and keys, and a join token", async () => {
  await operator.sees("The database is healthy, encrypted and backed up.");
  await operator.sees("3 of 3 nodes up, in 2 groups");
  await operator.go("Backups");
  await operator.sees("Group 1");
  await operator.sees("--cluster");
  await operator.go("Encryption");
  await operator.press("Group 1");
  await operator.press("Rotate key 1");
  await operator.press("Rotate", operator.dialog);
  await operator.page.getByRole("button", { name: "Rotate key 4" }).waitFor();
  expect((await alone.status()).active).toMatchObject({ storage: 4 });
  await operator.sees("Erasures in group 1");
  await operator.press("Proof of key 1");
  await operator.sees(/^Not checked: .*etcd/, operator.page.getByRole("region", { name: "Proof" }));
  await operator.go("Cluster");
  await operator.sees(/Fullest: slots 3264-3327 of group 0, (about )?3 keys/);
  const card = (name: string) => operator.page.getByRole("region", { name });
  await operator.sees("and is the directory etcd", card("etcd of group 0"));
  await operator.sees(home.endpoints[0], card("etcd of group 1"));
  await operator.press("Add node to group 1");
  const [token] = /join1\S+/.exec(await operator.dialog.getByRole("figure").innerText()) ?? [""];
  expect(settingsInToken(token)).toMatchObject({ group: "1", etcd: home.endpoints });
  await operator.press("Close", operator.dialog);
});

test("cluster: slots move with their keys", async () => {
  await operator.press("Move slots");
  await operator.dialog.getByLabel("From").selectOption("Group 0");
  await operator.dialog.getByLabel("Slots").fill("3264-3327");
  await operator.press("Move", operator.dialog);
  await operator.sees("Fullest: slots 3264-3327 of group 1");
  await expect.poll(() => call(alone, "GET", "{b}2")).toBe("x");
  const { output } = await own.run("cluster", "slots", "--keys");
  expect(output).toMatch(/1 +3264-3327 +3\n/);
});

test("cluster: an analysis during which slots move does not claim to be complete", async () => {
  for (const leader of [other, alone])
    await call(leader, ..."acl setuser analyst on >secret ~* +@all".split(" "));
  await expect.poll(() => call(own, "ACL", "USERS")).toContain("analyst");
  const visitor = await Visitor.at(adminUrl(own.dataDir));
  await visitor.logIn("analyst", "secret");
  await visitor.go("Analysis");
  await visitor.sees("See what takes up the space");
  const begun = Promise.withResolvers<Route>();
  await visitor.page.route(/GetDataInfo$/, begun.resolve, { times: 1 });
  await visitor.press("Analyze");
  const route = await begun.promise;
  const response = await route.fetch();
  const moved = await own.run("cluster", "move", "--from", "0", "--to", "1", "--slots", "0-63");
  expect(moved).toMatchObject({ status: 0 });
  await route.fulfill({ response });
  await visitor.sees("Slots have moved to another group");
  await visitor.sees("Keys, incomplete");
  await visitor.close();
});

test("cluster: a user of a follower reaches the keys of each group, under its rules", async () => {
  // The slots of c and f belong to group 0, those of a, d and e to group 1.
  for (const line of ["acl setuser ann on >secret ~* +@all -sqs", "set f 1", "set c 2"])
    await call(other, ...line.split(" "));
  for (const line of ["acl setuser ann on >another ~a ~e +@all", "set a 3", "set d 4"])
    await call(alone, ...line.split(" "));
  await expect.poll(() => call(own, "ACL", "USERS")).toContain("ann");
  const visitor = await Visitor.at(adminUrl(own.dataDir));
  data = new DataPage(visitor);
  await visitor.logIn("ann", "secret");
  await visitor.go("Data");
  await visitor.sees("group 1 has no such user or password");
  await visitor.sees("So far: 2 keys");
  await call(alone, "ACL", "SETUSER", "ann", ">secret");
  await visitor.press("Refresh keys");
  await visitor.sees("Found: 3 keys");
  expect(await data.run("get d")).toContain("NOPERM");
  await data.choose("f");
  await data.save("1", "one");
  await visitor.press("Rename");
  await data.submit({ Name: "e" }, "Rename");
  expect([await call(other, "EXISTS", "f"), await call(alone, "GET", "e")]).toEqual([0, "one"]);
  const elsewhere = { "strongroom-group": "1" };
  const purged = await data.call("AdminService/PurgeQueue", { queue: "q" }, elsewhere);
  expect(purged).toContain("QUEUE_FORBIDDEN");

  await visitor.go("Activity");
  await visitor.page.getByLabel("Node").selectOption(`${address(alone)}, group 1, leader`);
  for (const name of ["Users", "New user"]) await visitor.press(name);
  await data.submit({ Name: "bot", "New password": "secret" }, "Save");
  for (const leader of [other, alone]) expect(await call(leader, "ACL", "USERS")).toContain("bot");
  await visitor.sees("~a ~e");
  await visitor.sees("different in group 0");
  await visitor.go("Data");
});

test("cluster: a change of a user in one group stops the save in all of them", async () => {
  const { visitor } = data;
  await visitor.go("Activity");
  for (const name of ["Users", "Edit bot"]) await visitor.press(name);
  await call(other, "ACL", "SETUSER", "bot", "off");
  await visitor.dialog.getByLabel("Rules").fill("+ping");
  await visitor.press("Save");
  await visitor.sees("group 0: this user has been changed");
  await visitor.press("Cancel");
  expect(String(await call(alone, "ACL", "GETUSER", "bot"))).not.toContain("+ping");
  await visitor.sees("disabled");
  await visitor.go("Data");
  await data.command.waitFor();
});

test("cluster: the lead is handed over and back, and a killed leader is replaced", async () => {
  await operator.press(`Make leader: ${address(own)}`);
  await operator.press("Fail over", operator.dialog);
  await isLeader(own);
  const nodeId = await tile(other).locator(".mono").innerText();
  const { output } = await alone.run("cluster", "failover", nodeId);
  expect(output).toContain(`node ${nodeId} leads group 0`);
  await isLeader(other);
  const editor = new DataPage(await Visitor.at(adminUrl(own.dataDir)));
  await editor.visitor.logIn("ann", "secret");
  await editor.visitor.go("Activity");
  for (const name of ["Users", "Edit bot"]) await editor.visitor.press(name);
  await other.kill();
  // The form was opened under the old leader. Until there is a new one, a save changes nothing.
  await editor.visitor.dialog.getByLabel("Rules").fill("+ping");
  await expect.poll(() => isSaved(editor.visitor)).toBe(true);
  for (const leader of [own, alone])
    expect(String(await call(leader, "ACL", "GETUSER", "bot"))).toContain("+ping");
  // A call waits for the new leader, but a slow machine may need longer.
  await expect.poll(() => data.run("get c")).toBe('"2"');
  expect(await data.run("incr c")).toBe("(integer) 3");
  await isLeader(own);
  await operator.sees(`(${address(other)}) is not running`);
  await operator.inspect("cluster");
  await alone.kill();
  for (const name of ["Clients", "Users"]) await editor.visitor.press(name);
  await editor.visitor.sees("No user can be changed without group 1.");
  expect(await editor.page.getByRole("button", { name: "Edit bot" }).isDisabled()).toBe(true);
  await operator.go("Overview");
  await operator.sees("Group 1: its leader is not responding.");
  await operator.sees("Failing");
  await operator.go("Backups");
  await operator.sees("The state of its backup is unknown.");
});
