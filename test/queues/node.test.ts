// Goal: a real node keeps its queues through kills and a restore, shows them to its operator, and
// writes no name and no message in the clear.
// Method: the AWS SDK with an access key, the command line, and kill -9.

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { Agent } from "node:https";
import { join } from "node:path";
import { SQS } from "@aws-sdk/client-sqs";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { findNode } from "../../src/servers/admin/client.ts";
import { searchableFiles } from "../support/inner-files.ts";
import { type Key, QueueLoad, sqsAt } from "../support/queues.ts";
import { freePort, root, Server, stateDir } from "../support/server.ts";

const marker = `marker${randomBytes(6).toString("hex")}`;
const server = new Server({ password: "password" });
const backup = join(server.folder, "backup");
const pem = (name: string): string => join(root, "src/servers/net/testdata", name);
let ports: { plain: number; tls: number };
let key: Key;
let sqs: SQS;
let output = "";

async function cli(command: string, ...args: string[]): Promise<string> {
  return (await server.run(command, ...args)).output;
}

async function create(QueueName: string, Attributes = {}): Promise<string> {
  const fifo = QueueName.endsWith(".fifo") ? { FifoQueue: "true" } : {};
  const input = { QueueName, Attributes: { ...fifo, ...Attributes }, tags: { [marker]: marker } };
  return (await sqs.createQueue(input)).QueueUrl as string;
}

beforeAll(async () => {
  ports = { plain: await freePort(), tls: await freePort() };
  const tls = ["--tls-cert", pem("cert.pem"), "--tls-key", pem("key.pem")];
  const sqsPorts = ["--sqs-port", `${ports.plain}`, "--sqs-tls-port", `${ports.tls}`];
  server.flags = [...sqsPorts, ...tls, "--backup", backup];
  await server.start();
  const client = await server.client();
  await client.call("ACL", "SETUSER", "shop", "on", "~sqs:*", "+sqs");
  client.close();
  key = JSON.parse(await cli("access-keys", "create", "shop", "--json"));
  sqs = sqsAt(ports.plain, key);
});
afterAll(() => server.stop());

test("queues: kills lose no message, bring none back, and keep the order", async () => {
  const urls = [await create(marker), await create(`${marker}.fifo`)];
  const loads = urls.map((url) => new QueueLoad(() => sqs, url, marker));
  for (let kills = sized(2, 30); kills > 0; kills--) {
    const before = loads.map(({ deleted }) => deleted.size);
    await until(() => loads.every(({ deleted }, n) => deleted.size > before[n] + 20));
    await server.kill();
    output += server.process?.output;
    await server.start();
  }
  expect(await Promise.all(loads.map((load) => load.end()))).toEqual([[], []]);
});

test("queues: the port with TLS serves the same queues, under URLs of its own", async () => {
  const requestHandler = { httpsAgent: new Agent({ rejectUnauthorized: false }) };
  const endpoint = `https://localhost:${ports.tls}`;
  const credentials = { accessKeyId: key.id, secretAccessKey: key.secret };
  const secure = new SQS({ endpoint, region: "us-east-1", credentials, requestHandler });
  const { QueueUrl } = await secure.getQueueUrl({ QueueName: marker });
  expect(QueueUrl).toBe(`${endpoint}/000000000000/${marker}`);
});

test("queues: the operator lists, redrives and purges them, and sees metrics", async () => {
  const dead = `${marker}-dead`;
  await create(dead);
  const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${dead}`;
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: 1 });
  const QueueUrl = await create(`${marker}-jobs`, { RedrivePolicy, VisibilityTimeout: "0" });
  for (let n = 0; n < 3; n++) await sqs.sendMessage({ QueueUrl, MessageBody: marker });
  for (let n = 0; n < 2; n++) await sqs.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10 });
  expect(await cli("queues", "list")).toMatch(
    /-dead +3 +0 +0 +\d+ s +- +\w{12}\n.*-jobs +0 .*-dead /,
  );
  expect(await cli("queues", "redrive", dead)).toContain("moved 3 of 3 messages");
  expect(await cli("queues", "show", dead)).toMatch(/come from .*-jobs\n.*COMPLETED +3 +3/s);
  expect(await cli("queues", "purge", `${marker}-jobs`)).toContain("CONFIRMATION_MISSING");
  expect(await cli("queues", "purge", `${marker}-jobs`, "--yes")).toBe("deleted 3 messages\n");
  const [, id] = /^id +(\w+)$/m.exec(await cli("queues", "show", `${marker}-jobs`)) ?? [];
  const purged = new RegExp(`"what":"PurgeQueue".*"subject":"queue ${id}"`);
  await expect.poll(() => readFileSync(join(stateDir, "audit.jsonl"), "utf8")).toMatch(purged);
  expect(await cli("queues", "show", "none")).toContain("QUEUE_UNKNOWN");
  const { url } = findNode(new NodeDisk(), stateDir, server.dataDir);
  const metrics = async () => (await fetch(`${url}/metrics`)).text();
  await expect.poll(metrics).toContain("strongroom_sqs_queues 4\n");
  expect(await metrics()).toContain('strongroom_sqs_message_events_total{event="dead_letter"} 3');
  output += await metrics();
});

test("queues: a stop ends waiting receives, and a restore has messages and keys", async () => {
  await sqs.deleteQueue({ QueueUrl: await create(`${marker}-gone`) });
  const QueueUrl = await create(`${marker}-kept`);
  await sqs.sendMessage({ QueueUrl, MessageBody: marker.repeat(10_000) });
  const waiting = sqs.receiveMessage({ QueueUrl: marker, WaitTimeSeconds: 20 });
  const { url } = findNode(new NodeDisk(), stateDir, server.dataDir);
  await until(async () => /waiting_receives 1/.test(await (await fetch(`${url}/metrics`)).text()));
  output += (await server.stop()).output;
  expect((await waiting).Messages).toBeUndefined();
  const restored = new Server({ kek: server.kek, flags: ["--sqs-port", `${ports.plain}`] });
  expect((await restored.run("backup", "restore", "--backup", backup)).status).toBe(0);
  expect((await restored.run("verify")).output).toContain("no corruption found");
  const rdb = join(restored.folder, "dump.rdb");
  const exporting = ["export", "--backup", backup, "--rdb", rdb];
  expect(await cli("backup", ...exporting)).toMatch(/RESTORE_DIFFERS.*no SQS queues/);
  expect(await cli("backup", ...exporting, "--accept", "no-queues")).toContain(`wrote ${rdb}`);
  await restored.start();
  const wrong = sqsAt(ports.plain, { ...key, secret: "wrong" });
  await expect(wrong.listQueues()).rejects.toThrow("does not match");
  const { Messages = [] } = await sqsAt(ports.plain, key).receiveMessage({ QueueUrl });
  expect(Messages.map(({ Body }) => Body)).toEqual([marker.repeat(10_000)]);
  await restored.stop();
});

test("queues: a search of the backup finds a purge by the name of its queue", async () => {
  const find = async (action: string, queue: string) => {
    const found = await server.run("backup", "find", action, queue, "--backup", backup, "--json");
    return JSON.parse(found.output.slice(found.output.indexOf("{"))).matches;
  };
  expect(await find("PurgeQueue", `${marker}-jobs`)).toMatchObject([{ command: "PURGEQUEUE" }]);
  expect(await find("PurgeQueue", marker)).toEqual([]);
  expect(await find("DeleteQueue", `${marker}-gone`)).toMatchObject([{ command: "DELETEQUEUE" }]);
});

test("queues: no file and no output has a name, a message or a secret", () => {
  const contents = searchableFiles(server.kek, server.folder, stateDir).values();
  const files = [...contents].map((bytes) => bytes.toString("latin1"));
  expect(files.join()).toContain("sqs|createqueue");
  expect(
    [output, ...files].filter((text) => text.includes(marker) || text.includes(key.secret)),
  ).toEqual([]);
});
