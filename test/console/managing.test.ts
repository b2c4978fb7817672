// Goal: the Activity, Queues and Encryption pages change only what they have shown, lose nothing
// else, and hide no part of a result.
// Method: Chromium drives the pages of one real node, while a client changes things in between.
// @module-tag chromium
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { SQS } from "@aws-sdk/client-sqs";
import { Redis } from "ioredis";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { type AdminClient, connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { adminUrl, Visitor } from "../support/browser.ts";
import { DataPage } from "../support/data-page.ts";
import { sqsAt } from "../support/queues.ts";
import { freePort, Server, stateDir } from "../support/server.ts";

const server = new Server();
let redis: Redis;
let admin: AdminClient;
let sqs: SQS;
let visitor: Visitor;
let root: DataPage;

const call = (line: string) => redis.call(...(line.split(" ") as [string]));
const rulesOf = async (name: string) =>
  (await redis.acl("LIST")).find((line) => line.startsWith(`user ${name} `));
const field = (label: string) => visitor.dialog.getByLabel(label, { exact: true });
const button = (name: string, { page } = visitor) =>
  page.getByRole("button", { name, exact: true });

async function view(title: string): Promise<void> {
  await visitor.go("Overview");
  await visitor.go("Activity");
  await visitor.press(title);
}

/** Submits the open dialog, expects this error, and closes it. */
async function refused(verb: string, error: string | RegExp): Promise<void> {
  await visitor.press(verb, visitor.dialog);
  await visitor.sees(error, visitor.dialog);
  await visitor.press("Cancel", visitor.dialog);
}

beforeAll(async () => {
  const sqsPort = await freePort();
  server.flags = ["--sqs-port", String(sqsPort)];
  await server.start();
  sqs = sqsAt(sqsPort);
  admin = connectAdmin(findNode(new NodeDisk(), stateDir, server.dataDir));
  redis = new Redis({ port: server.port, retryStrategy: () => null });
  redis.on("error", () => {});
  await call("ACL SETUSER root on >password ~* &* +@all");
  visitor = await Visitor.operator(server.dataDir);
  root = new DataPage(visitor);
  await visitor.go("Data");
  await visitor.logIn("root", "password");
  await root.command.waitFor();
});
afterAll(() => redis.disconnect());

test("users: a save over a newer state is a conflict, and works once that is shown", async () => {
  await call("ACL SETUSER u on >old ~a:* +get +del");
  await view("Users");
  await visitor.press("Edit u");
  await call("ACL SETUSER u -del");
  await field("Rules").fill(`${await field("Rules").inputValue()} +type`);
  await refused("Save", "this user has been changed");
  expect(await rulesOf("u")).toMatch(/\+get -del$/);
  await visitor.sees("-del");
  await visitor.press("Edit u");
  await root.submit({ Rules: `${await field("Rules").inputValue()} +type` }, "Save");
  expect(await rulesOf("u")).toMatch(/\+get -del \+type$/);
  await visitor.sees("+type");
  await visitor.press("Delete u");
  await call("ACL SETUSER u +ttl");
  await field("Type “u” to confirm").fill("u");
  await refused("Delete", "DATA_CHANGED");
  await visitor.sees("+ttl");
});

test("users: New user overwrites nobody, and Edit brings nobody back", async () => {
  await visitor.press("New user");
  await call("ACL SETUSER twin on >theirs +ping");
  const theirs = await rulesOf("twin");
  await field("Name").fill("twin");
  await field("New password").fill("mine");
  await refused("Save", "this user already exists");
  expect(await rulesOf("twin")).toBe(theirs);
  await visitor.press("Edit twin");
  await call("ACL DELUSER twin");
  await field("New password").fill("mine");
  await refused("Save", "this user has been deleted");
  expect(await rulesOf("twin")).toBeUndefined();
});

test("users: every rule that is removed from the form is gone", async () => {
  await call("ACL SETUSER a on ~* &news db=1,2 +@all (~b db=3 +get)");
  await call("ACL SETUSER b on %R~x resetdbs +select|1");
  await view("Users");
  for (const name of ["a", "b"]) {
    await visitor.press(`Edit ${name}`);
    await root.submit({ Rules: "~ü`x`:* +get" }, "Save");
    expect(await rulesOf(name)).toMatch(/ on sanitize-payload ~ü`x`:\* resetchannels -@all \+get$/);
  }
  await visitor.press("New user");
  await field("Name").fill("c");
  await field("New password").fill("secret");
  await field("Rules").fill("+`ünï`");
  await refused("Save", "modifier '+`ünï`'");
});

test("users: the rules cannot override the state that the form shows", async () => {
  await call("ACL SETUSER b off");
  await view("Users");
  await visitor.press("Edit b");
  await field("Rules").fill("on ~* +get");
  await refused("Save", "contradicts the field State");
  await visitor.press("Edit a");
  await root.submit({ Rules: "reset ~* +get" }, "Save");
  expect([await rulesOf("a"), await rulesOf("b")].map((line) => line?.split(" ")[2])).toEqual([
    "on",
    "off",
  ]);
});

test("users: a new password keeps the access keys, unless they are revoked", async () => {
  await admin.createAccessKey({ user: "u" });
  await view("Users");
  await visitor.press("Edit u");
  await visitor.inspect("user-edit");
  await root.submit({ "New password": "new" }, "Save");
  expect((await admin.listAccessKeys()).keys).toHaveLength(1);
  const client = await server.client();
  await expect(client.call("AUTH", "u", "old")).rejects.toThrow("WRONGPASS");
  expect(await client.call("AUTH", "u", "new").finally(() => client.close())).toBe("OK");
  await view("Users");
  await visitor.press("Edit u");
  await field("SQS access keys").selectOption("Revoke 1 access key");
  await root.submit({}, "Save");
  expect((await admin.listAccessKeys()).keys).toEqual([]);
});

test("users: deleting the only user of page 2 leads back to page 1", async () => {
  const { length } = await redis.acl("USERS");
  const fillers = Array.from({ length: 100 - length }, (_, n) => `filler${n}`);
  await Promise.all([...fillers, "zed"].map((name) => call(`ACL SETUSER ${name}`)));
  await view("Users");
  await visitor.press("Next");
  await visitor.press("Delete zed");
  await root.confirm("zed");
  await button("Edit root").waitFor();
  await redis.acl("DELUSER", ...fillers);
});

test("audit log: names are text, and all granted rights can be read and searched", async () => {
  const granted = ((await call("ACL CAT hash")) as string[]).map((name) => `+${name}`);
  await call(`ACL SETUSER ünï on ${granted.join(" ")} +zscore`);
  await redis.call("ACL", "SETUSER", Buffer.from("raw\xff", "latin1"));
  const file = () => readFileSync(join(stateDir, "audit.jsonl"), "utf8");
  await expect.poll(file).toContain('"subject":"user raw\\\\xff"');
  expect(file()).toContain('"subject":"user ünï"');
  await view("Audit log");
  await visitor.sees("user raw\\xff");
  await visitor.page.getByLabel("Filter this page").fill("+zscore");
  await visitor.sees("user ünï");
  await visitor.press("Show all");
  await visitor.sees("+zscore", visitor.page.getByRole("table"));
  await visitor.inspect("audit-log");
});

test("pub/sub: what is typed is a channel, unless a pattern is chosen", async () => {
  await view("Pub/sub");
  await visitor.page.getByLabel("Channel or pattern").fill("form[1]");
  await visitor.press("Subscribe");
  await expect.poll(() => redis.publish("form[1]", "exact")).toBe(1);
  expect(await redis.publish("form1", "other")).toBe(0);
  await visitor.sees("exact", visitor.page.getByRole("table"));
  await visitor.press("Stop");
  await visitor.page.getByLabel("Channel or pattern").fill("App\\routes");
  await visitor.press("Subscribe");
  await expect.poll(() => redis.publish("App\\routes", "exact")).toBe(1);
  await visitor.press("Stop");
  await visitor.page.getByLabel("Channel or pattern").fill("form[1]");
  await visitor.page.getByLabel("Match").selectOption("Pattern");
  await visitor.press("Subscribe");
  await expect.poll(() => redis.publish("form1", "other")).toBe(1);
});

test("queues: messages follow the counts, and errors name the limit or the cause", async () => {
  const deadLetterTargetArn = "arn:aws:sqs:us-east-1:000000000000:dead";
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn });
  await sqs.createQueue({ QueueName: "dead" });
  await sqs.createQueue({ QueueName: "jobs", Attributes: { RedrivePolicy } });
  await visitor.go("Queues");
  await visitor.press("dead");
  await visitor.sees("The queue is empty.");
  const send = (n: number) => sqs.sendMessage({ QueueUrl: "dead", MessageBody: `stray ${n}` });
  await Promise.all(Array.from({ length: 51 }, (_, n) => send(n)));
  await visitor.sees("The oldest 50 of 51 messages.");
  await visitor.press("Redrive");
  await field("Destination").fill("missing");
  await refused("Redrive", "There is no queue named missing");
  await visitor.press("Redrive");
  await root.submit({}, "Redrive");
  await visitor.sees("was sent directly to this queue, so it has no source");
  await visitor.press("New queue");
  await field("Name").fill("long");
  await field("Retention in days").fill("15");
  await refused("Create", "(14 days)");
});

test("queues: a purge spares a new queue of the same name", async () => {
  await visitor.press("jobs");
  await visitor.press("Purge");
  await field("Type “jobs” to confirm").fill("jobs");
  // The page must not learn of the new queue first.
  await visitor.page.route("**/ListQueues", () => {});
  await sqs.deleteQueue({ QueueUrl: "jobs" });
  await sqs.createQueue({ QueueName: "jobs" });
  await sqs.sendMessage({ QueueUrl: "jobs", MessageBody: "precious" });
  await refused("Purge", "the queue has been deleted and created again");
  await visitor.page.unrouteAll({ behavior: "ignoreErrors" });
  expect((await admin.listQueues({ prefix: "jobs" })).queues).toMatchObject([{ visible: 1 }]);
});

test("rights: a restricted user can press only what its rules allow", async () => {
  const queues = "(~sqs:* +sqs|getqueueattributes) (~sqs:jobs +sqs|sendmessage)";
  await call(`ACL SETUSER clerk on >password &news +subscribe +acl|list +client|list ${queues}`);
  const clerk = await Visitor.at(adminUrl(server.dataDir));
  const enabled = async (...names: string[]) => {
    const states = await Promise.all(names.map((name) => button(name, clerk).isEnabled()));
    return names.filter((_, n) => states[n]);
  };
  await clerk.logIn("clerk", "password");
  await clerk.go("Queues");
  await clerk.press("jobs");
  await clerk.sees("Your user may not read the messages.");
  expect(await enabled("New queue", "Send a message", "Purge")).toEqual(["Send a message"]);
  await clerk.press("dead");
  await clerk.page.getByRole("heading", { name: "dead" }).waitFor();
  expect(await enabled("Send a message", "Purge")).toEqual([]);
  await clerk.go("Activity");
  expect(await enabled(`Disconnect client ${await redis.client("ID")}`)).toEqual([]);
  await clerk.press("Users");
  expect(await enabled("New user", "Edit u", "Delete u")).toEqual([]);
  await clerk.press("Monitor");
  expect(await enabled("Start")).toEqual([]);
  await clerk.press("Pub/sub");
  expect(await enabled("Subscribe")).toEqual([]);
  await clerk.page.getByLabel("Channel or pattern").fill("news");
  await expect.poll(() => enabled("Subscribe")).toEqual(["Subscribe"]);
  expect(clerk.faults).toEqual([]);
  await clerk.close();
});

test("encryption: a key that someone else has rotated is not reported as rotated", async () => {
  await visitor.go("Encryption");
  await visitor.press("Rotate key 1");
  await visitor.page.route("**/GetStatus", () => {});
  await admin.rotateKey({ purpose: "storage" });
  await refused("Rotate", "Nothing was changed, because key 4 has replaced key 1");
  await visitor.page.unrouteAll({ behavior: "ignoreErrors" });
});

test("erasures: the dialog refuses the prefixes that the command line refuses", async () => {
  await call("MSET form[1]:a 1 form1:a 1 star*a 1");
  await visitor.go("Overview");
  await visitor.go("Encryption");
  await visitor.press("Erase keys");
  await field("Type “erase” to confirm").fill("erase");
  const mistakes = {
    "form1:\nstar*": "Line 2 ends in *",
    " form1:": "Line 1 begins or ends with a space",
    "form[12]:": "Line 1 matches no key, and looks like a pattern",
  };
  for (const [text, error] of Object.entries(mistakes)) {
    await field("Prefixes").fill(text);
    await visitor.press("Erase", visitor.dialog);
    await visitor.sees(error, visitor.dialog);
  }
  expect((await admin.getErasures()).erasures).toEqual([]);
  await root.submit({ Prefixes: "form[1]:\ntypo:" }, "Erase");
  await visitor.sees("No key matches line 2.");
  await visitor.press("Erase keys");
  await field("Odd characters").selectOption("Take every prefix exactly as typed");
  await root.submit({ Prefixes: "star*", "Type “erase” to confirm": "erase" }, "Erase");
  await expect.poll(() => redis.keys("*")).toEqual(["form1:a"]);
  expect(visitor.faults).toEqual([]);
});
