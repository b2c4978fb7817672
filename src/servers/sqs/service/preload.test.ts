// Goal: a queue command never reads a page while it is applied, because a corrupted page would then
// halt the node. The dry run must load them all, whatever the writes in flight remove.
// Method: propose many commands at once on an evicted queue, and count the reads of the store.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { replicaOf } from "../../../backup/write/testing/rig.ts";
import { call } from "../../../replica/api/call.ts";
import { receiveMessages } from "../../../state/commands/queues/receive.ts";
import { TestQueues } from "../testing/harness.ts";

async function filled(name: string): Promise<TestQueues> {
  const sqs = await new TestQueues().open();
  await sqs.create(name);
  for (let first = 0; first < 200; first += 10) {
    const Entries = Array.from({ length: 10 }, (_, n) => ({
      Id: `${n}`,
      MessageBody: "m".repeat(100),
      MessageGroupId: "group",
      MessageDeduplicationId: name.endsWith(".fifo") ? `${first + n}` : undefined,
    }));
    await sqs.on(name, "SendMessageBatch", { Entries });
  }
  await sqs.test.node.engine.evictAll();
  return sqs;
}

test.each(["plain", "ordered.fifo"])(
  "preload: receives in flight find all pages of %s",
  async (name) => {
    await using sqs = await filled(name);
    const { machine, store } = replicaOf(sqs.test);
    const get = store.get.bind(store);
    let lateReads = 0;
    store.get = (...given) => {
      if (machine.midEntry) lateReads++;
      return get(...given);
    };
    // Without a retention period, each receive deletes ten messages.
    const fields = {
      countMax: 10,
      visibilityMs: 0,
      retentionMs: 0,
      target: "",
      receivesMax: 9,
      attempt: "",
    };
    const receive = () =>
      call(sqs.test.node.engine, receiveMessages.spec, 0, receiveMessages.args(name, fields));
    await Promise.all(Array.from({ length: 15 }, receive));
    expect(lateReads).toBe(0);
    expect(await sqs.counts(name)).toEqual([50, 0, 0]);
  },
);
