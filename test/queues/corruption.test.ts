// Goal: a corrupted page of a queue never halts the node, even though receives in flight change
// which pages the next one needs. A purge or a deletion removes the corruption.
// Method: consumers run at the same time on copies of one disk, each with a different corrupted
// page.
import { expect, test } from "vitest";
import { rotStore } from "../../src/node/testing/corruption.ts";
import { corruptPages } from "../../src/node/testing/page-audit.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { call } from "../../src/replica/api/call.ts";
import { type Json, redrive, TestQueues, urlOf } from "../../src/servers/sqs/testing/harness.ts";
import { receiveMessages } from "../../src/state/commands/queues/receive.ts";

async function filled(
  name: string,
  batches: number,
  bodyOf = (n: number) => `message ${n}`,
  groups = 13,
) {
  await using sqs = await new TestQueues().open();
  await sqs.create(`dead-${name}`);
  await sqs.create(name, redrive(`dead-${name}`, 1));
  for (let first = 0; first < 10 * batches; first += 10) {
    const Entries = Array.from({ length: 10 }, (_, at) => first + at).map((n) => ({
      Id: `${n}`,
      MessageBody: bodyOf(n),
      ...(name.endsWith(".fifo") && {
        MessageGroupId: `${n % groups}`,
        MessageDeduplicationId: `${n}`,
      }),
    }));
    await sqs.on(name, "SendMessageBatch", { Entries });
  }
  return sqs.disk;
}

/** The first consumer lets its messages become dead letters. */
async function consume(sqs: TestQueues, QueueUrl: string, consumer: number): Promise<void> {
  const input = { QueueUrl, MaxNumberOfMessages: 10, VisibilityTimeout: 30 * consumer };
  for (let round = 0; round < 8; round++) {
    const { Messages = [] } = await sqs.ask("ReceiveMessage", input);
    const Entries = Messages.map(({ ReceiptHandle }: Json, n: number) => ({
      Id: `${n}`,
      ReceiptHandle,
    }));
    if (consumer > 0) await sqs.ask("DeleteMessageBatch", { QueueUrl, Entries });
  }
}

test.each(["plain", "ordered.fifo"])("corruption: no page of the queue %s halts", async (name) => {
  const whole = await filled(name, 50);
  const QueueUrl = urlOf(name);
  let unpurged = 0;
  for (let page = 0, pages = 1; page < pages; page += sized(8, 1)) {
    const sqs = new TestQueues();
    sqs.disk = whole.fork({ kind: "kept" });
    const { node, alarms } = (await sqs.open()).test;
    await node.engine.evictAll();
    pages = corruptPages(node, sqs.disk, (n) => n === page);
    await Promise.all(Array.from({ length: 8 }, (_, n) => consume(sqs, QueueUrl, n)));
    expect(node.status().state, `page ${page}`).toBe("serving");
    if ((await sqs.ask("PurgeQueue", { QueueUrl })).error === undefined)
      expect(await sqs.counts(name)).toEqual([0, 0, 0]);
    else unpurged++;
    await sqs.on(name, "DeleteQueue");
    alarms.length = 0;
    await sqs.close().catch(() => expect(sqs.bugs).toEqual([]));
  }
  // The pages of the settings, and those above them.
  expect(unpurged).toBeLessThanOrEqual(4);
});

test("corruption: receives that skip many in-flight messages of a group do not halt", async () => {
  const name = "ordered.fifo";
  const whole = await filled(name, 15, undefined, 1);
  for (let page = 0, pages = 1; page < pages; page += sized(3, 1)) {
    const sqs = new TestQueues();
    sqs.disk = whole.fork({ kind: "kept" });
    const { node, alarms } = (await sqs.open()).test;
    await node.engine.evictAll();
    pages = corruptPages(node, sqs.disk, (n) => n === page);
    // With no retention, each receive deletes ten messages.
    const fields = {
      countMax: 10,
      visibilityMs: 0,
      retentionMs: 0,
      target: "",
      receivesMax: 9,
      attempt: "",
    };
    const receive = () =>
      call(node.engine, receiveMessages.spec, 0, receiveMessages.args(name, fields));
    await Promise.all(Array.from({ length: 14 }, receive));
    expect(node.status().state, `page ${page}`).toBe("serving");
    alarms.length = 0;
    await sqs.close().catch(() => expect(sqs.bugs).toEqual([]));
  }
});

/** Closes the node first, because its scrubber confirms the corruption a little later. */
async function expectCorruption({ test: { node, alarms } }: TestQueues): Promise<void> {
  await node.close();
  expect(alarms.splice(0).join()).toContain("record-damaged");
}

test("corruption: a receive leaves out a corrupted body, and delivers the others", async () => {
  await using sqs = new TestQueues();
  sqs.disk = await filled("plain", 1, (n) => `${n}`.repeat(n === 3 ? 50_000 : 1));
  rotStore(sqs.disk, 10_000);
  await sqs.open();
  expect((await sqs.bodies("plain")).join("")).toBe("012456789");
  await expectCorruption(sqs);
});

test("corruption: a small queue (one record) can be deleted and created again", async () => {
  await using sqs = new TestQueues();
  await sqs.open();
  await sqs.create("plain");
  await sqs.on("plain", "TagQueue", { Tags: { a: "a".repeat(256), b: "b".repeat(256) } });
  await sqs.close();
  rotStore(sqs.disk, 700);
  await sqs.open();
  const listed = sqs.service.operations.list(null, { prefix: "", after: "" });
  await expect(listed).rejects.toThrow("plain: A stored page of the queue is corrupted");
  await sqs.on("plain", "DeleteQueue");
  await sqs.create("plain");
  await sqs.test.node.checkpoint();
  expect(await sqs.counts("plain")).toEqual([0, 0, 0]);
  await expectCorruption(sqs);
});
