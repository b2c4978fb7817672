// Goal: no request keeps the node busy for long, and no user takes the memory of the others.
// Method: requests of the greatest size in the worst form, and replies that nobody reads.
// @module-tag virtual-time
import { afterEach, beforeEach, expect, test } from "vitest";
import { MemoryLimiter } from "../memory-limiter.ts";
import { Exchange } from "../protocol/http.ts";
import { TestQueues, urlOf } from "../testing/harness.ts";

let sqs: TestQueues;
beforeEach(async () => {
  sqs = await new TestQueues().open();
  await sqs.create("q");
});
afterEach(() => sqs.close());

const message = { QueueUrl: urlOf("q"), MessageBody: "m" };

test("hostile: a binary value of line feeds is checked in one pass", async () => {
  const send = (BinaryValue: string) =>
    sqs.ask("SendMessage", {
      ...message,
      MessageAttributes: { a: { DataType: "Binary", BinaryValue } },
    });
  // A quadratic check would take hours.
  expect((await send(`${"\n".repeat(3e6)}!`)).error).toBe("400 SerializationException");
  expect(await send("AA\r\nAAAA==\n")).toHaveProperty("MessageId");
});

test("hostile: JSON with too many values is not parsed, but a text may have any", async () => {
  const MessageBody = '[{\\",'.repeat(5000);
  expect(await sqs.ask("SendMessage", { ...message, MessageBody })).toHaveProperty("MessageId");
  const ignored = { text: "\\", values: Array(5000).fill(0) };
  expect((await sqs.ask("SendMessage", { ...message, ignored })).message).toContain("too many");
});

test("hostile: a signature cannot name a header twice", async () => {
  const { id } = await sqs.service.operations.createAccessKey("default");
  const credential = `Credential=${id}/20260101/eu/sqs/aws4_request`;
  const authorization = `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=a;a, Signature=0`;
  const { body } = await sqs.raw({ headers: { authorization, "x-amz-date": "20260101T000000Z" } });
  expect(body).toContain("each header only once");
});

test("hostile: an owner that keeps its room delays only itself", () => {
  const limiter = new MemoryLimiter(4 << 20);
  const admitted: string[] = [];
  const [first] = [..."aaaaaabcd"].map((owner) => {
    const exchange = new Exchange();
    limiter.take(owner, 1 << 20, exchange, () => admitted.push(owner));
    return exchange;
  });
  expect(admitted.join("")).toBe("aaaabc");
  first.close();
  expect(admitted.join("")).toBe("aaaabcd");
});

test("hostile: free memory goes to the owner that would hold the least", () => {
  const limiter = new MemoryLimiter(4 << 20);
  const admitted: string[] = [];
  const [first] = [..."abcdef", "small"].map((owner) => {
    const exchange = new Exchange();
    limiter.take(owner, (owner === "small" ? 1 : 3) << 20, exchange, () => admitted.push(owner));
    return exchange;
  });
  first.close();
  expect([admitted, limiter.waiting]).toEqual([["a", "b", "small"], 4]);
});

test("hostile: a reply that is larger than its owner's share does not wait forever", () => {
  const limiter = new MemoryLimiter(1 << 20);
  const admitted: string[] = [];
  for (const name of ["large", "next"])
    limiter.take("owner", 2 << 20, new Exchange(), () => admitted.push(name));
  expect(admitted).toEqual(["large"]);
});
