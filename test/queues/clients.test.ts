// Goal: programs that were written for Amazon SQS work with nothing but a different endpoint and
// access key.
// Method: the real clients against a node that has a password.
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { Consumer } from "sqs-consumer";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { type Key, sqsAt } from "../support/queues.ts";
import { freePort, Process, root, Server } from "../support/server.ts";

const server = new Server({ password: "password" });
const folder = join(import.meta.dirname, "clients");
const python = { tags: "moto" } as const;
let port: number;
let key: Key;

beforeAll(async () => {
  port = await freePort();
  server.flags = ["--sqs-port", `${port}`];
  await server.start();
  key = JSON.parse((await server.run("access-keys", "create", "default", "--json")).output);
});
afterAll(() => server.stop());

/** The AWS clients find the node through these variables. */
const awsEnvironment = (): Record<string, string> => ({
  AWS_ENDPOINT_URL_SQS: `http://127.0.0.1:${port}`,
  AWS_DEFAULT_REGION: "us-east-1",
  AWS_ACCESS_KEY_ID: key.id,
  AWS_SECRET_ACCESS_KEY: key.secret,
});

function startPython(args: readonly string[], environment = awsEnvironment()): Process {
  const isolated = { HOME: server.folder, no_proxy: "*", ...environment };
  const program = join(root, ".moto/bin/python");
  return new Process([program, ...args], { environment: { ...isolated, PYTHONPATH: folder } });
}

async function runPython(...all: Parameters<typeof startPython>): Promise<string> {
  const { status, output } = await startPython(...all).ended;
  expect(status, output).toBe(0);
  return output;
}

test("clients: sqs-consumer deletes what it has handled, and gets a failure again", async () => {
  const sqs = sqsAt(port, key);
  const { QueueUrl = "" } = await sqs.createQueue({ QueueName: "consumer" });
  const handled: string[] = [];
  const errors: string[] = [];
  let deleted = 0;
  const consumer = Consumer.create({
    sqs,
    queueUrl: QueueUrl,
    batchSize: 10,
    terminateVisibilityTimeout: true,
    attributeNames: ["All"],
    async handleMessage(message) {
      if (message.Body === "flaky" && message.Attributes?.ApproximateReceiveCount === "1")
        throw new Error("the first attempt fails");
      handled.push(message.Body as string);
      return message;
    },
  });
  consumer.on("error", ({ message }) => errors.push(message));
  consumer.on("message_processed", () => deleted++);
  consumer.start();
  onTestFinished(() => consumer.stop({ abort: true }));
  for (const MessageBody of ["one", "flaky", "two"])
    await sqs.sendMessage({ QueueUrl, MessageBody });
  await until(() => deleted === 3 || errors.length > 0);
  expect([handled.sort(), errors]).toEqual([["flaky", "one", "two"], []]);
  const { Attributes } = await sqs.getQueueAttributes({ QueueUrl, AttributeNames: ["All"] });
  expect(Attributes).toMatchObject({
    ApproximateNumberOfMessages: "0",
    ApproximateNumberOfMessagesNotVisible: "0",
  });
});

test.for(["json", "query"])("clients: boto3 runs every action in %s", python, async (protocol) => {
  expect(await runPython([join(folder, "actions.py"), protocol])).toBe("23 actions\n");
});

test("clients: the AWS CLI runs the example of the documentation", python, async () => {
  const page = readFileSync(join(root, "docs/queues.md"), "utf8");
  const lines = page.replaceAll("localhost:9324", `127.0.0.1:${port}`).match(/(?<=^\$ sqs ).*/gm);
  let output = "";
  const sqs = ["-m", "awscli", "sqs", "--endpoint-url", `http://127.0.0.1:${port}`];
  for (const line of lines ?? []) output = await runPython([...sqs, ...line.split(" ")]);
  expect(JSON.parse(output).Messages).toMatchObject([{ Body: "hello" }]);
});

test("clients: a worker of Celery runs a chain of tasks", python, async () => {
  const secret = encodeURIComponent(key.secret);
  const broker = { CELERY_BROKER_URL: `sqs://${key.id}:${secret}@127.0.0.1:${port}` };
  const result = join(server.folder, "result");
  const worker = startPython(["-m", "celery", "-A", "tasks", "worker", "-c", "1"], broker);
  onTestFinished(async () => {
    worker.signal("SIGQUIT");
    await worker.ended;
  });
  await runPython([join(folder, "tasks.py"), result], broker);
  await until(
    () => existsSync(result) && readFileSync(result, "utf8") === "42",
    () => worker.output,
  );
});
