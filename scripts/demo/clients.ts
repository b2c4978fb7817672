/**
 * The demo's Redis and SQS clients.
 * @module
 */
import { RedisClient } from "../../src/import/client.ts";
import type { Value } from "../../src/resp/values.ts";
import type { DemoNode } from "./servers.ts";
import { initialData, mail, traffic } from "./shop.ts";

const connect = ({ port }: DemoNode): Promise<RedisClient> =>
  RedisClient.open({ host: "127.0.0.1", port, tls: null, login: [] }, "target");

/** Runs one command on a new connection. */
export async function call(node: DemoNode, ...words: string[]): Promise<Value> {
  const redis = await connect(node);
  return redis.call(...words).finally(() => redis.close());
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

/** Fills the database. @returns a function that sends the traffic of one moment. */
export async function openShop(node: DemoNode): Promise<() => Promise<void>> {
  let redis = await connect(node);
  await redis.callAll(initialData());
  const sqs = sqsClient(node.sqsPort);
  const { QueueUrl } = await sqs("CreateQueue", { QueueName: "mail" });
  const send = () => sqs("SendMessage", { QueueUrl, MessageBody: mail() });
  for (let n = 0; n < 25; n++) await send();
  return async () => {
    if (redis.isLost) {
      redis.close();
      redis = await connect(node);
    }
    for (const commands of traffic(Date.now())) await redis.exchange(commands);
    await send();
    for (const { ReceiptHandle } of (await sqs("ReceiveMessage", { QueueUrl })).Messages ?? [])
      await sqs("DeleteMessage", { QueueUrl, ReceiptHandle });
  };
}
