// Goal: messages behave as the Amazon SQS API Reference says.
// Method: requests to a node in memory, whose clock the test puts forward.
// @module-tag virtual-time
// @module-tag slow

import { createHash } from "node:crypto";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { pause, until } from "../../../platform/testing/wait.ts";
import { receiveMessages } from "../../../state/commands/queues/receive.ts";
import { Exchange } from "../protocol/http.ts";
import { arnOf, type Json, redrive, requestOf, TestQueues, urlOf } from "../testing/harness.ts";

let sqs: TestQueues;
beforeEach(async () => {
  sqs = await new TestQueues().open();
});
afterEach(() => sqs.close());

/** Enough time for the jobs that move and expire messages. */
const backgroundMs = 2000;

const inGroup = (MessageGroupId: string, MessageDeduplicationId: string) => ({
  MessageGroupId,
  MessageDeduplicationId,
});
const remove = (name: string, { ReceiptHandle }: Json) =>
  sqs.ask("DeleteMessage", { QueueUrl: urlOf(name), ReceiptHandle });
const hide = (name: string, { ReceiptHandle }: Json, VisibilityTimeout: number) =>
  sqs.ask("ChangeMessageVisibility", { QueueUrl: urlOf(name), ReceiptHandle, VisibilityTimeout });
const text = (StringValue: string) => ({ DataType: "String", StringValue });

test("messages: one returns after its visibility timeout, until it is deleted", async () => {
  await sqs.create("plain", { VisibilityTimeout: "100" });
  const sent = await sqs.send("plain", "größe\r\n😀");
  expect(sent.MessageId).toMatch(
    /^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/,
  );
  expect(sent.MD5OfMessageBody).toBe(createHash("md5").update("größe\r\n😀").digest("hex"));
  const [first] = await sqs.receive("plain");
  expect(first).toMatchObject({
    MessageId: sent.MessageId,
    Body: "größe\r\n😀",
    MD5OfBody: sent.MD5OfMessageBody,
  });
  expect([await sqs.bodies("plain"), await sqs.counts("plain")]).toEqual([[], [0, 1, 0]]);
  await sqs.pass(101);
  const [second] = await sqs.receive("plain");
  expect(second.Attributes).toEqual({ ...first.Attributes, ApproximateReceiveCount: "2" });
  expect([await hide("plain", first, 0), await sqs.counts("plain")]).toEqual([{}, [1, 0, 0]]);
  expect(await hide("plain", second, 500)).toEqual({});
  await sqs.pass(400);
  expect((await hide("plain", second, 43_000)).message).toContain("beyond the limit");
  expect([await remove("plain", second), await remove("plain", second)]).toEqual([{}, {}]);
  expect((await hide("plain", second, 1)).error).toBe("400 InvalidParameterValueException");
  expect(await sqs.counts("plain")).toEqual([0, 0, 0]);
});

test("messages: a handle deletes nothing in another or a later queue", async () => {
  for (const name of ["one", "other"]) await sqs.create(name);
  await sqs.send("one", "old");
  const [old] = await sqs.receive("one");
  expect((await remove("other", old)).error).toBe("404 ReceiptHandleIsInvalid");
  await sqs.on("one", "DeleteQueue");
  await sqs.create("one");
  await sqs.send("one", "new");
  expect([await remove("one", old), await sqs.bodies("one")]).toEqual([{}, ["new"]]);
});

test("messages: the delay of a message replaces that of its queue", async () => {
  await sqs.create("slow", { DelaySeconds: "200", VisibilityTimeout: "9000" });
  await sqs.send("slow", "200");
  for (const delay of [100, 0]) await sqs.send("slow", `${delay}`, { DelaySeconds: delay });
  expect(await sqs.counts("slow")).toEqual([1, 0, 2]);
  for (const body of ["0", "100", "200"]) {
    expect(await sqs.bodies("slow")).toEqual([body]);
    await sqs.pass(100);
  }
});

test("messages: attributes have the digests that AWS returns, also for a selection", async () => {
  await sqs.create("marked", { VisibilityTimeout: "0" });
  const MessageAttributes = {
    "Help.Me": text("Me"),
    Hello: text("There"),
    General: text("Kenobi"),
  };
  const trace = "Root=1-5759e988-bd862e3fe1be46a994272793";
  const sent = await sqs.send("marked", "m", {
    MessageAttributes,
    MessageSystemAttributes: { AWSTraceHeader: text(trace) },
  });
  expect(sent.MD5OfMessageAttributes).toBe("4c360f3fdafd970e05fae2f149d997f5");
  const digests: [string[], string | undefined][] = [
    [[], undefined],
    [["Foo"], undefined],
    [["All"], sent.MD5OfMessageAttributes],
    [[".*"], sent.MD5OfMessageAttributes],
    [["Hello", "General"], "fca026605781cb4126a1e9044df24232"],
    [["Hel.*"], "83fee93c1bcd8b9a5a923ffacdc636c7"],
  ];
  for (const [MessageAttributeNames, digest] of digests)
    expect((await sqs.receive("marked", { MessageAttributeNames }))[0].MD5OfMessageAttributes).toBe(
      digest,
    );
  const [chosen] = await sqs.receive("marked", {
    AttributeNames: [],
    MessageSystemAttributeNames: ["AWSTraceHeader"],
  });
  expect(chosen.Attributes).toEqual({ AWSTraceHeader: trace });
  const bytes = Buffer.from(
    "traceparent\x1e00-774062d6c37081a5a0b9b5b88e30627c-2d2482211f6489da-01",
  );
  const binary = { attr1: { DataType: "Binary", BinaryValue: bytes.toString("base64") } };
  expect(
    (await sqs.send("marked", "b", { MessageAttributes: binary })).MD5OfMessageAttributes,
  ).toBe("8cbe4db156db8a94db8b801b7addb984");
});

test("messages: the name of an attribute may have letters of any script", async () => {
  await sqs.create("letters");
  const MessageAttributes = { "größe.1": text("XL"), 色: text("red") };
  await sqs.send("letters", "m", { MessageAttributes });
  const [message] = await sqs.receive("letters", { MessageAttributeNames: ["All"] });
  expect(message.MessageAttributes).toEqual(MessageAttributes);
});

test("messages: the trace header of the request applies to those without their own", async () => {
  await sqs.create("traced");
  const Entries = [
    { Id: "a", MessageBody: "m" },
    { Id: "b", MessageBody: "m", MessageSystemAttributes: { AWSTraceHeader: text("Root=own") } },
  ];
  const request = requestOf("SendMessageBatch", { QueueUrl: urlOf("traced"), Entries });
  for (const trace of ["Root=http", "not a trace"])
    await sqs.raw({ ...request, headers: { ...request.headers, "x-amzn-trace-id": trace } });
  const traces = (await sqs.receive("traced")).map(({ Attributes }) => Attributes.AWSTraceHeader);
  expect(traces).toEqual(["Root=http", "Root=own", undefined, "Root=own"]);
});

test("FIFO: a group waits for its messages in flight, and keeps its order", async () => {
  await sqs.create("order.fifo");
  for (const body of ["a1", "b1", "a2", "a3", "b2"])
    await sqs.send("order.fifo", body, inGroup(body[0], body));
  const [a1, a2] = await sqs.receive("order.fifo", { MaxNumberOfMessages: 2 });
  expect([a1.Body, a2.Body, await sqs.bodies("order.fifo")]).toEqual(["a1", "a2", ["b1", "b2"]]);
  await remove("order.fifo", a1);
  expect(await sqs.bodies("order.fifo")).toEqual([]);
  await sqs.pass(31);
  expect((await remove("order.fifo", a2)).message).toContain("The receipt handle has expired.");
  expect((await sqs.bodies("order.fifo")).filter((body) => body[0] === "a")).toEqual(["a2", "a3"]);
});

test("FIFO: a duplicate gets the first answer for five minutes", async () => {
  await sqs.create("once.fifo", { ContentBasedDeduplication: "true" });
  const first = await sqs.send("once.fifo", "same", { MessageGroupId: "a" });
  const [message] = await sqs.receive("once.fifo");
  await remove("once.fifo", message);
  expect(await sqs.send("once.fifo", "same", { MessageGroupId: "b" })).toEqual(first);
  const other = await sqs.send(
    "once.fifo",
    "x",
    inGroup("a", message.Attributes.MessageDeduplicationId),
  );
  expect([other.MessageId, await sqs.counts("once.fifo")]).toEqual([first.MessageId, [0, 0, 0]]);
  await sqs.pass(301);
  const later = await sqs.send("once.fifo", "same", { MessageGroupId: "a" });
  expect(BigInt(later.SequenceNumber)).toBeGreaterThan(BigInt(first.SequenceNumber));
  await sqs.create("scoped.fifo", { DeduplicationScope: "messageGroup" });
  const Entries = ["a", "b", "a"].map((group, n) => ({
    Id: `${n}`,
    MessageBody: `${n}`,
    ...inGroup(group, "id"),
  }));
  await sqs.on("scoped.fifo", "SendMessageBatch", { Entries });
  expect(await sqs.bodies("scoped.fifo")).toEqual(["0", "1"]);
});

test("FIFO: a repeated receive returns the same handles, while nothing has changed", async () => {
  await sqs.create("again.fifo", { VisibilityTimeout: "100" });
  for (const body of ["1", "2"]) await sqs.send("again.fifo", body, inGroup("a", body));
  const attempt = { ReceiveRequestAttemptId: "try" };
  const first = await sqs.receive("again.fifo", attempt);
  for (let n = 0; n < 2; n++) {
    await sqs.pass(60);
    expect(await sqs.receive("again.fifo", attempt)).toEqual(first);
  }
  await remove("again.fifo", first[0]);
  expect(await sqs.receive("again.fifo", attempt)).toEqual([]);
});

test("dead letters: they move after the last receive, and a task brings them back", async () => {
  await sqs.create("dead");
  for (const name of ["left", "right"]) {
    await sqs.create(name, { VisibilityTimeout: "0", ...redrive("dead", 2) });
    await sqs.send(name, name, { MessageAttributes: { kept: text("yes") } });
  }
  const [first] = await sqs.receive("left");
  const rest = [await sqs.bodies("left"), await sqs.bodies("left")];
  expect(rest).toEqual([["left"], []]);
  for (let n = 0; n < 3; n++) await sqs.receive("right");
  const [dead] = await sqs.receive("dead", { MaxNumberOfMessages: 1, VisibilityTimeout: 0 });
  const moved = { ApproximateReceiveCount: "3", DeadLetterQueueSourceArn: arnOf("left") };
  expect(dead).toMatchObject({
    MessageId: first.MessageId,
    Attributes: { ...first.Attributes, ...moved },
  });
  expect((await sqs.on("dead", "ListDeadLetterSourceQueues")).queueUrls).toEqual(
    ["left", "right"].map(urlOf),
  );
  const waiting = sqs.receive("left", { WaitTimeSeconds: 20, MessageAttributeNames: ["All"] });
  const SourceArn = arnOf("dead");
  await sqs.on("dead", "StartMessageMoveTask", { SourceArn });
  const [back] = await waiting;
  expect(back).toMatchObject({
    Body: "left",
    Attributes: { ApproximateReceiveCount: "1" },
    MessageAttributes: { kept: text("yes") },
  });
  expect(back.MessageId).not.toBe(first.MessageId);
  await pause(backgroundMs);
  expect(await sqs.on("dead", "ListMessageMoveTasks", { SourceArn })).toEqual({
    Results: [
      {
        SourceArn,
        Status: "COMPLETED",
        ApproximateNumberOfMessagesMoved: 2,
        ApproximateNumberOfMessagesToMove: 2,
        StartedTimestamp: expect.any(Number),
      },
    ],
  });
  expect(await sqs.bodies("right")).toEqual(["right"]);
});

test("move tasks: one runs at a time, can be cancelled, and needs its destination", async () => {
  for (const name of ["full", "goal"]) await sqs.create(name);
  await sqs.create("feeder", redrive("full", 1));
  const Entries = Array.from({ length: 10 }, (_, n) => ({ Id: `${n}`, MessageBody: "m" }));
  for (let n = 0; n < 40; n++) await sqs.on("full", "SendMessageBatch", { Entries });
  const SourceArn = arnOf("full");
  const slow = { SourceArn, DestinationArn: arnOf("goal"), MaxNumberOfMessagesPerSecond: 1 };
  const newest = async () => (await sqs.ask("ListMessageMoveTasks", { SourceArn })).Results[0];
  const { TaskHandle } = await sqs.ask("StartMessageMoveTask", slow);
  expect((await sqs.ask("StartMessageMoveTask", slow)).message).toContain("already a task running");
  expect(await newest()).toMatchObject({
    TaskHandle,
    Status: "RUNNING",
    ApproximateNumberOfMessagesToMove: 400,
  });
  const { ApproximateNumberOfMessagesMoved: moved } = await sqs.ask("CancelMessageMoveTask", {
    TaskHandle,
  });
  expect([(await newest()).Status, await sqs.counts("goal")]).toEqual(["CANCELLED", [moved, 0, 0]]);
  expect((await sqs.ask("CancelMessageMoveTask", { TaskHandle })).error).toBe(
    "404 ResourceNotFoundException",
  );
  await sqs.ask("StartMessageMoveTask", { SourceArn });
  await pause(backgroundMs);
  expect(await newest()).toMatchObject({
    Status: "FAILED",
    FailureReason: "CouldNotDetermineMessageSource",
  });
  await sqs.ask("StartMessageMoveTask", slow);
  await sqs.on("goal", "DeleteQueue");
  await sqs.pass(1);
  await pause(backgroundMs);
  expect(await newest()).toMatchObject({
    Status: "FAILED",
    FailureReason: "AWS.SimpleQueueService.NonExistentQueue",
  });
  expect(
    (await sqs.ask("ListMessageMoveTasks", { SourceArn, MaxResults: 10 })).Results,
  ).toHaveLength(3);
});

test("move tasks: one waits for a FIFO group whose first message is in flight", async () => {
  for (const name of ["held.fifo", "free.fifo", "goal.fifo"]) await sqs.create(name);
  await sqs.create("feeder.fifo", redrive("held.fifo", 1));
  await sqs.create("second.fifo", redrive("free.fifo", 1));
  for (const body of ["1", "2", "3"]) await sqs.send("held.fifo", body, inGroup("a", body));
  await sqs.send("free.fifo", "0", inGroup("a", "0"));
  const [first] = await sqs.receive("held.fifo", {
    MaxNumberOfMessages: 1,
    VisibilityTimeout: 600,
  });
  const DestinationArn = arnOf("goal.fifo");
  // The end of the later task shows that the leader has looked at both.
  for (const name of ["held.fifo", "free.fifo"])
    await sqs.ask("StartMessageMoveTask", { SourceArn: arnOf(name), DestinationArn });
  await pause(backgroundMs);
  expect(await sqs.counts("goal.fifo")).toEqual([1, 0, 0]);
  await remove("held.fifo", first);
  await pause(backgroundMs);
  expect(await sqs.counts("goal.fifo")).toEqual([3, 0, 0]);
  expect(await sqs.bodies("goal.fifo")).toEqual(["0", "2", "3"]);
});

test("move tasks: one runs although the system clock was set back", async () => {
  await using own = await new TestQueues().open();
  await own.create("dead");
  await own.create("source", redrive("dead", 1));
  await own.send("dead", "m");
  const { nowMs } = own.clock;
  own.clock.nowMs = () => nowMs() - 1_800_000;
  const task = { SourceArn: arnOf("dead"), DestinationArn: arnOf("source") };
  await own.ask("StartMessageMoveTask", task);
  expect(await own.bodies("source", { WaitTimeSeconds: 20 })).toEqual(["m"]);
});

test("retention: old messages disappear, with and without a receive", async () => {
  for (const name of ["read", "unread"]) {
    await sqs.create(name, { MessageRetentionPeriod: "600" });
    const Entries = Array.from({ length: 10 }, (_, n) => ({ Id: `${n}`, MessageBody: "old" }));
    for (let n = 0; n < 30; n++) await sqs.on(name, "SendMessageBatch", { Entries });
  }
  await sqs.pass(400);
  for (const name of ["read", "unread"]) await sqs.send(name, "young");
  await sqs.pass(201);
  expect(await sqs.bodies("read")).toEqual(["young"]);
  await pause(backgroundMs);
  expect(await sqs.counts("unread")).toEqual([1, 0, 0]);
});

test("long polling: idle receives write nothing, and one message wakes one of them", async () => {
  await using own = await new TestQueues().open();
  await own.create("idle");
  const applied = () => own.test.node.engine.status().appliedIndex;
  const before = applied();
  const exchanges = Array.from({ length: 1000 }, () => new Exchange());
  const input = { QueueUrl: urlOf("idle"), WaitTimeSeconds: 20 };
  const polls = exchanges.map((exchange) => own.ask("ReceiveMessage", input, exchange));
  await until(() => own.service.counters.waiting === 1000);
  expect(applied()).toBe(before);
  const write = vi.spyOn(own.test.node.engine, "write");
  exchanges[0].close();
  await own.send("idle", "now");
  expect((await polls[1]).Messages[0].Body).toBe("now");
  expect([applied(), own.service.counters.waiting]).toEqual([before + 2, 998]);
  expect(write).toHaveBeenCalledTimes(2);
  await own.on("idle", "DeleteQueue");
  expect((await polls[999]).error).toBe("400 QueueDoesNotExist");
});

test("long polling: of many simultaneous receives, only one writes for a message", async () => {
  await sqs.create("crowded");
  await sqs.send("crowded", "m");
  using write = vi.spyOn(sqs.test.node.engine, "write");
  const input = { QueueUrl: urlOf("crowded"), WaitTimeSeconds: 20 };
  const polls = Array.from({ length: 10 }, () => sqs.ask("ReceiveMessage", input));
  await Promise.race(polls);
  await until(() => sqs.service.counters.waiting === 9);
  expect(write.mock.calls.filter(([, spec]) => spec === receiveMessages.spec)).toHaveLength(1);
  // The polls continue, as they do after a handover.
  sqs.service.endWaits();
  await until(() => sqs.service.counters.waiting === 9);
  await sqs.ask("DeleteQueue", input);
  await Promise.all(polls);
});

test("long polling: a poll that continues after a handover keeps its time", async () => {
  await sqs.create("empty");
  const beginMs = performance.now();
  const poll = sqs.bodies("empty", { WaitTimeSeconds: 5 });
  await pause(3000);
  sqs.service.endWaits();
  expect(await poll).toEqual([]);
  expect(Math.round((performance.now() - beginMs) / 1000)).toBe(5);
});

test("long polling: the end of a delay or of a timeout wakes a receive", async () => {
  await sqs.create("timed");
  await sqs.send("timed", "m", { DelaySeconds: 1 });
  const wait = { WaitTimeSeconds: 20, VisibilityTimeout: 600 };
  const [message] = await sqs.receive("timed", wait);
  const next = sqs.bodies("timed", wait);
  await hide("timed", message, 1);
  expect(await next).toEqual(["m"]);
});

test("queues: FLUSHALL leaves them, and they count neither as keys nor as hits", async () => {
  sqs.test.node.engine.statistics.resetCounters();
  await sqs.create("apart");
  await sqs.send("apart", "m");
  expect(await sqs.test.run("dbsize")).toBe(":0\r\n");
  await sqs.test.run("flushall");
  expect(await sqs.bodies("apart")).toEqual(["m"]);
  expect(sqs.test.node.engine.statistics.counters()).toMatchObject({
    keyspaceHits: 0,
    keyspaceMisses: 0,
  });
});

test.for([
  { mebibytes: 192, bytes: 900_000, counts: [2, 2, 0] },
  { mebibytes: 192, bytes: 100_000, counts: [4, 0, 0] },
  { mebibytes: 512, bytes: 900_000, counts: [4, 0, 0] },
])("messages: $mebibytes MiB return those of $bytes bytes as $counts", async (given) => {
  await using queues = new TestQueues();
  queues.memoryBytes = given.mebibytes << 20;
  await queues.open();
  await queues.create("q");
  for (let n = 0; n < 4; n++) await queues.send("q", "x".repeat(given.bytes));
  for (const count of given.counts) expect((await queues.receive("q")).length).toBe(count);
});
