// Goal: like other data, queues may exceed the memory, and an erasure removes what was deleted.
// Method: a node on a disk in memory. The independent reader decrypts every record, live or dead.
import { expect, test } from "vitest";
import { certified, erase } from "../../src/key-management/testing/erasing.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { type Json, TestQueues } from "../../src/servers/sqs/testing/harness.ts";
import { Markers } from "../support/markers.ts";

const batchOf = (bodyOf: (n: number) => string) => ({
  Entries: Array.from({ length: 10 }, (_, n) => ({ Id: `${n}`, MessageBody: bodyOf(n) })),
});

async function consume(sqs: TestQueues, name: string): Promise<string[]> {
  const messages = await sqs.receive(name);
  const Entries = messages.map(({ ReceiptHandle }: Json, n) => ({ Id: `${n}`, ReceiptHandle }));
  if (Entries.length > 0) await sqs.on(name, "DeleteMessageBatch", { Entries });
  return messages.map(({ Body }) => Body);
}

test("queues: a backlog of ten times the cache drains within the cache", async () => {
  const cacheBytes = sized(1 << 20, 16 << 20);
  await using sqs = await new TestQueues().open({
    cacheBytes,
    flushBytes: 128 << 10,
    segmentBytes: 1 << 20,
  });
  await sqs.create("backlog");
  const batches = Math.ceil(cacheBytes / 2000);
  let peak = 0;
  const inParallel = (count: number, work: (n: number) => Promise<unknown>) =>
    Promise.all(
      Array.from({ length: 4 }, async (_, first) => {
        for (let n = first; n < count; n += 4) {
          await work(n);
          peak = Math.max(peak, sqs.test.node.status().resident.bytes);
        }
      }),
    );
  await inParallel(batches, (at) =>
    sqs.on(
      "backlog",
      "SendMessageBatch",
      batchOf((n) => `${at} ${n}`.padEnd(2000)),
    ),
  );
  const bodies = new Set<string>();
  await inParallel(batches, async () => {
    for (const body of await consume(sqs, "backlog")) bodies.add(body.trim());
  });
  expect([bodies.size, await sqs.counts("backlog")]).toEqual([10 * batches, [0, 0, 0]]);
  expect(peak).toBeLessThan(1.5 * cacheBytes);
});

test("erasure: deleted, purged and old messages and a tenant's queues", {
  tags: "python",
}, async () => {
  await using sqs = await new TestQueues().open();
  const marker = (n: number): string => `<m${String(n).padStart(6, "0")}>`;
  const names = ["kept", "consumed", "purged", "old", "tenant-1", "tenant-2"];
  for (const [at, name] of names.entries()) {
    await sqs.create(name, name === "old" ? { MessageRetentionPeriod: "600" } : {});
    await sqs.on(
      name,
      "SendMessageBatch",
      batchOf((n) => marker(10 * at + n).padEnd(200 * n)),
    );
  }
  await sqs.test.node.checkpoint();
  await consume(sqs, "consumed");
  await sqs.on("purged", "PurgeQueue");
  await sqs.pass(601);
  const id = await erase(sqs.test, "sqs:tenant-");
  await certified(sqs.test, id);
  const { markers, text } = await new Markers(Math.random).foundOn(sqs.disk);
  expect(markers).toEqual(Array.from({ length: 10 }, (_, n) => marker(n)));
  expect(text).not.toContain("tenant-");
  expect((await sqs.test.node.erasure.status(id)).erasures[0].keys).toBe(2);
});
