/**
 * `npm run demo`: runs a temporary node with sample data, a backup and light traffic, and opens its
 * console. Everything lives in one temporary directory, which node.sh deletes at the end.
 * @module
 */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { makeKeyFile } from "../../src/cli/key-file.ts";
import { RedisClient } from "../../src/import/client.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { isFree } from "../cluster/ports.ts";
import { initialData, mail, traffic } from "./shop.ts";

const startMsMax = 120_000;
const trafficEveryMs = 400;
/** These come with any temporary setup. The console's checklist shows them as accepted. */
const acceptedRisks = [
  "kek-on-same-disk",
  "backup-on-data-disk",
  "state-on-data-disk",
  "swap",
  "no-password",
  "no-drill",
];
const program = join(import.meta.dirname, "../strongroom.sh");

/** Hazard: the user's own settings could point the demo at a real backup, cluster or KEK. */
const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^STRONGROOM_(?!NATIVE$)/.test(name)),
);

function optionsOrExit(): { port: number; opens: boolean } {
  try {
    const { values } = parseArgs({
      options: { port: { type: "string", default: "6390" }, "no-open": { type: "boolean" } },
    });
    const port = Number(values.port);
    if (!(Number.isInteger(port) && port > 0 && port < 65_000)) throw new Error("invalid port");
    return { port, opens: values["no-open"] !== true };
  } catch (error) {
    console.error(`strongroom: ${(error as Error).message}`);
    console.error("usage: npm run demo -- [--port FIRST_PORT_TO_TRY] [--no-open]");
    return process.exit(2);
  }
}

async function freePortFrom(port: number): Promise<number> {
  return (await isFree(port)) ? port : freePortFrom(port + 1);
}

async function untilReady(log: string): Promise<void> {
  const read = (): string =>
    statSync(log, { throwIfNoEntry: false }) ? readFileSync(log, "utf8") : "";
  for (let leftMs = startMsMax; !read().includes(" is ready"); leftMs -= 100) {
    // A node that cannot start prints an error code at the beginning of a line.
    if (leftMs <= 0 || /^\[[A-Z_]+\]/m.test(read()))
      throw new Error(`the node did not start:\n${read()}`);
    await delay(100);
  }
}

/** While a node has no password, its SQS port accepts any credentials from this machine. */
function sqsClient(port: number) {
  return async (action: string, input: object) => {
    const response = await fetch(`http://127.0.0.1:${port}`, {
      method: "POST",
      headers: {
        "content-type": "application/x-amz-json-1.0",
        "x-amz-target": `AmazonSQS.${action}`,
      },
      body: JSON.stringify(input),
    });
    if (!response.ok) throw new Error(await response.text());
    return (await response.json()) as { QueueUrl: string; Messages?: { ReceiptHandle: string }[] };
  };
}

/** Fills the node. @returns a function that sends the traffic of one moment. */
async function openShop(port: number, sqsPort: number): Promise<() => Promise<void>> {
  const endpoint = { host: "127.0.0.1", port, tls: null, login: [] };
  const redis = await RedisClient.open(endpoint, "target");
  await redis.callAll(initialData());
  const sqs = sqsClient(sqsPort);
  const { QueueUrl } = await sqs("CreateQueue", { QueueName: "mail" });
  const send = () => sqs("SendMessage", { QueueUrl, MessageBody: mail() });
  for (let n = 0; n < 25; n++) await send();
  return async () => {
    for (const commands of traffic(Date.now())) await redis.exchange(commands);
    await send();
    for (const { ReceiptHandle } of (await sqs("ReceiveMessage", { QueueUrl })).Messages ?? [])
      await sqs("DeleteMessage", { QueueUrl, ReceiptHandle });
  };
}

const options = optionsOrExit();
const port = await freePortFrom(options.port);
const sqsPort = await freePortFrom(port + 1);
const directory = mkdtempSync(join(tmpdir(), "strongroom-demo-"));
const inside = (name: string): string => join(directory, name);
mkdirSync(inside("keys"), { mode: 0o700 });
const keyFiles = ["keys/kek", "keys/spare"].map(inside);
for (const path of keyFiles) makeKeyFile(new NodeDisk(), systemRandom, path);
const place = ["--data-dir", inside("data"), "--state-dir", inside("state")];
const serve = [
  ...["serve", ...place, "--backup", inside("backup")],
  ...keyFiles.flatMap((path) => ["--kek", `file:${path}`]),
  ...acceptedRisks.flatMap((risk) => ["--accept-risk", risk]),
  ...["--port", String(port), "--sqs-port", String(sqsPort), "--admin-port", "0"],
];
const guardArguments = [join(import.meta.dirname, "node.sh"), directory, "sh", program, ...serve];
const guard = spawn("sh", guardArguments, {
  env,
  stdio: ["pipe", "ignore", "ignore"],
  detached: true,
});
const guardExit = once(guard, "exit");

async function finish(status: number): Promise<never> {
  guard.stdin.end();
  await guardExit;
  console.log("The demo has ended, and its files have been deleted.");
  return process.exit(status);
}
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, () => finish(0));

try {
  console.log("Starting a temporary node, and filling it with the data of an invented shop…");
  await untilReady(inside("node.log"));
  const sendTraffic = await openShop(port, sqsPort);
  const login = ["console", ...place, "--user", "default"];
  console.log("\nThe console:");
  const flags = options.opens ? [] : ["--no-open"];
  spawnSync("sh", [program, ...login, ...flags], { env, stdio: ["ignore", "inherit", "inherit"] });
  console.log(`For another address: npm run -s strongroom -- ${login.join(" ")}

Things to try in another terminal:
  redis-cli -p ${port} HGETALL customer:42
  redis-cli -p ${port} FT.SEARCH products "wool @price:[0 50]" DIALECT 2
  grep -r example.org ${inside("data")} ${inside("backup")}    # finds nothing

The demo has no password, and keeps its keys and its backup next to its data. A real node would
raise alarms about that; here the setup checklist lists these risks as accepted.

Press Ctrl-C to stop the demo and delete its files.`);
  // The visitor may pause the node, delete the queue or set a password, and the demo continues.
  for (;;)
    await sendTraffic()
      .finally(() => delay(trafficEveryMs))
      .catch(() => {});
} catch (error) {
  if (!guard.stdin.writableEnded) {
    console.error(`strongroom: ${(error as Error).message}`);
    await finish(1);
  }
}
