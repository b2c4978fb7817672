// Goal: settings have AWS's defaults, and bad input gets AWS's error and changes nothing.
// Method: a table of requests. The log must not grow while they run.
// @module-tag virtual-time
import { afterEach, beforeEach, expect, test } from "vitest";
import { arnOf, type Json, redrive, requestOf, TestQueues, urlOf } from "../testing/harness.ts";

let sqs: TestQueues;
beforeEach(async () => {
  sqs = await new TestQueues().open();
  await sqs.create("q", { MaximumMessageSize: "1024" });
  await sqs.create("f.fifo");
  await sqs.create("closed", { RedriveAllowPolicy: '{"redrivePermission":"denyAll"}' });
  await sqs.create("source", redrive("q", 1));
});
afterEach(() => sqs.close());

const q = { QueueUrl: urlOf("q") };
const f = { QueueUrl: urlOf("f.fifo") };
const body = { ...q, MessageBody: "m" };
const ordered = { ...f, MessageBody: "m", MessageGroupId: "g", MessageDeduplicationId: "d" };
const created = (Attributes: object, QueueName = "new") => ({ QueueName, Attributes });
const marked = (value: object, name = "a") => ({ ...body, MessageAttributes: { [name]: value } });
const text = { DataType: "String", StringValue: "v" };
const entries = (...ids: string[]) => ({
  ...q,
  Entries: ids.map((Id) => ({ Id, MessageBody: "m", ReceiptHandle: "h" })),
});
const many = (count: number, value: unknown) =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`k${n}`, value]));
const granted = { ...q, Label: "l", AWSAccountIds: ["111122223333"], Actions: ["SendMessage"] };
const batches = ["SendMessageBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"];
const inBatches = (input: object): [string, object][] => batches.map((action) => [action, input]);

const refusals: Record<string, [action: string, input: object][]> = {
  "400 UnknownOperationException": [
    ["Nothing", {}],
    ["constructor", {}],
  ],
  "400 SerializationException": [
    ["SendMessage", { ...q, MessageBody: 1 }],
    ["SendMessageBatch", { ...q, Entries: [null] }],
    ["ReceiveMessage", { ...q, WaitTimeSeconds: 0.5 }],
  ],
  "400 MissingRequiredParameterException": [
    ["CreateQueue", {}],
    ["GetQueueUrl", {}],
    ["PurgeQueue", {}],
    ["SendMessage", { ...q, MessageBody: "" }],
    ["SendMessage", { ...ordered, MessageGroupId: undefined }],
    ["DeleteMessage", q],
    ["ChangeMessageVisibility", { ...q, ReceiptHandle: "h" }],
    ["SetQueueAttributes", q],
    ["TagQueue", { ...q, Tags: {} }],
    ["UntagQueue", { ...q, TagKeys: [] }],
    ["AddPermission", { ...granted, Actions: [] }],
    ["StartMessageMoveTask", {}],
    ["CancelMessageMoveTask", {}],
  ],
  "400 QueueDoesNotExist": [
    ["GetQueueUrl", { QueueName: "Q" }],
    ["GetQueueUrl", { QueueName: "q", QueueOwnerAWSAccountId: "me" }],
    ...[
      "SendMessage",
      "ReceiveMessage",
      "DeleteMessage",
      "GetQueueAttributes",
      "ListQueueTags",
      "ListDeadLetterSourceQueues",
      "RemovePermission",
    ].map((action): [string, object] => [
      action,
      { QueueUrl: urlOf("none"), MessageBody: "m", ReceiptHandle: "h", Label: "l" },
    ]),
  ],
  "400 QueueNameExists": [["CreateQueue", created({ DelaySeconds: "1" }, "q")]],
  "400 InvalidAttributeName": [
    ["CreateQueue", created({ Colour: "red" })],
    ["CreateQueue", created({ QueueArn: "a" })],
    ["CreateQueue", created({ FifoQueue: "false" })],
    ["GetQueueAttributes", { ...q, AttributeNames: ["FifoQueue"] }],
    ["CreateQueue", created({ ContentBasedDeduplication: "true" })],
    ["SetQueueAttributes", { ...q, Attributes: { FifoQueue: "true" } }],
    ["GetQueueAttributes", { ...q, AttributeNames: ["toString"] }],
    ["CreateQueue", created({ KmsMasterKeyId: "k", SqsManagedSseEnabled: "true" })],
  ],
  "400 InvalidAttributeValue": [
    ...[
      { DelaySeconds: "901" },
      { DelaySeconds: "" },
      { VisibilityTimeout: "43201" },
      { VisibilityTimeout: "1.5" },
      { MaximumMessageSize: "1023" },
      { MaximumMessageSize: "1048577" },
      { MessageRetentionPeriod: "59" },
      { MessageRetentionPeriod: "1209601" },
      { ReceiveMessageWaitTimeSeconds: "-1" },
      { KmsDataKeyReusePeriodSeconds: "59" },
      { FifoQueue: "yes" },
      { Policy: "{" },
      { Policy: `{"Id":${"[".repeat(10_000)}${"]".repeat(10_000)}}` },
      { Policy: '{"Statement":{"Effect":"Deny"}}' },
    ].map((one): [string, object] => ["CreateQueue", created(one)]),
    ["SetQueueAttributes", { ...f, Attributes: { FifoQueue: "false" } }],
    [
      "SetQueueAttributes",
      { ...f, Attributes: { DelaySeconds: "5", FifoThroughputLimit: "perMessageGroupId" } },
    ],
  ],
  "400 InvalidParameterValueException": [
    ...["", "a b", "a.b", "x".repeat(81), "n.fifo"].map((name): [string, object] => [
      "CreateQueue",
      created({}, name),
    ]),
    ...[
      { FifoQueue: "true" },
      { RedrivePolicy: "[]" },
      redrive("none", 1),
      redrive("f.fifo", 1),
      redrive("closed", 1),
      redrive("q", 0),
      redrive("q", 1001),
      redrive("new", 1),
      { RedriveAllowPolicy: '{"redrivePermission":"byQueue"}' },
    ].map((one): [string, object] => ["CreateQueue", created(one)]),
    ...[
      { ...body, DelaySeconds: 901 },
      { ...body, MessageBody: "ä".repeat(513) },
      { ...body, MessageDeduplicationId: "d" },
      { ...ordered, DelaySeconds: 1 },
      { ...ordered, MessageDeduplicationId: undefined },
      { ...ordered, MessageGroupId: "a b" },
      { ...ordered, MessageGroupId: "g".repeat(129) },
      ...["AWS.x", "amazon.x", ".a", "a..b", "a b", "a§b", ""].map((name) => marked(text, name)),
      marked({ DataType: "Text", StringValue: "v" }),
      marked({ ...text, StringValue: "" }),
      marked({ ...text, StringValue: "\0" }),
      marked({ ...text, StringValue: "v".repeat(1020) }),
      marked({ DataType: "Binary", StringValue: "v" }),
      ...["x", ".", "1e127", "1".repeat(39)].map((StringValue) =>
        marked({ DataType: "Number", StringValue }),
      ),
      { ...body, MessageAttributes: many(11, text) },
      { ...body, MessageSystemAttributes: { Other: text } },
    ].map((one): [string, object] => ["SendMessage", one]),
    ["SendMessageBatch", { ...entries("a"), ...f }],
    ...[
      { MaxNumberOfMessages: 0 },
      { MaxNumberOfMessages: 11 },
      { WaitTimeSeconds: 21 },
      { VisibilityTimeout: -1 },
    ].map((one): [string, object] => ["ReceiveMessage", { ...q, ...one }]),
    ["ListQueues", { MaxResults: 1001 }],
    ["ListQueues", { NextToken: "x" }],
    ["TagQueue", { ...q, Tags: many(51, "") }],
    ["TagQueue", { ...q, Tags: { "": "v" } }],
    ["AddPermission", { ...granted, Actions: ["Fly"] }],
    ["AddPermission", { ...granted, Label: "a b" }],
    ["RemovePermission", { ...q, Label: "none" }],
    ["StartMessageMoveTask", { SourceArn: arnOf("source") }],
    ["StartMessageMoveTask", { SourceArn: arnOf("q"), DestinationArn: arnOf("f.fifo") }],
    ["StartMessageMoveTask", { SourceArn: arnOf("q"), MaxNumberOfMessagesPerSecond: 501 }],
    ["CancelMessageMoveTask", { TaskHandle: "x" }],
    ["ListMessageMoveTasks", { SourceArn: arnOf("q"), MaxResults: 11 }],
  ],
  "400 InvalidMessageContents": ["\0", "\uFFFE", "a\uD800"].map((MessageBody) => [
    "SendMessage",
    { ...q, MessageBody },
  ]),
  "400 UnsupportedOperation": [["SendMessage", marked({ ...text, StringListValues: ["v"] })]],
  "400 EmptyBatchRequest": inBatches(entries()),
  "400 TooManyEntriesInBatchRequest": inBatches(entries(..."abcdefghijk")),
  "400 BatchEntryIdsNotDistinct": inBatches(entries("a", "b", "a")),
  "400 InvalidBatchEntryId": [...inBatches(entries("a:b")), ...inBatches(entries("x".repeat(81)))],
  "400 BatchRequestTooLong": [
    [
      "SendMessageBatch",
      { ...q, Entries: ["a", "b"].map((Id) => ({ Id, MessageBody: "m".repeat(524_289) })) },
    ],
  ],
  "403 OverLimit": [["AddPermission", { ...granted, Actions: Array(8).fill("SendMessage") }]],
  "404 ReceiptHandleIsInvalid": [
    ["DeleteMessage", { ...q, ReceiptHandle: "A".repeat(50) }],
    ["ChangeMessageVisibility", { ...q, ReceiptHandle: "h", VisibilityTimeout: 0 }],
  ],
  "404 ResourceNotFoundException": [
    ["StartMessageMoveTask", { SourceArn: arnOf("none") }],
    ["StartMessageMoveTask", { SourceArn: arnOf("q"), DestinationArn: arnOf("none") }],
    ["ListMessageMoveTasks", { SourceArn: arnOf("none") }],
  ],
};

test.each(Object.entries(refusals))("refusals: %s changes nothing", async (error, requests) => {
  const { appliedIndex } = sqs.test.node.status();
  for (const [action, input] of requests)
    expect(
      (await sqs.ask(action, input)).error,
      `${action} ${JSON.stringify(input).slice(0, 300)}`,
    ).toBe(error);
  expect(sqs.test.node.status().appliedIndex).toBe(appliedIndex);
});

test("batches: a bad entry fails alone", async () => {
  await sqs.create("mixed");
  const Entries = [
    { MessageBody: "\0" },
    { MessageBody: "good" },
    { MessageBody: "m", DelaySeconds: 1000 },
  ].map((one, n) => ({ Id: `e${n}`, ...one }));
  const codes = ({ Successful, Failed }: Json) =>
    [...Successful, ...Failed].map(({ Id, Code = "ok" }) => `${Id} ${Code}`);
  expect(codes(await sqs.on("mixed", "SendMessageBatch", { Entries }))).toEqual([
    "e1 ok",
    "e0 InvalidMessageContents",
    "e2 InvalidParameterValue",
  ]);
  const [{ ReceiptHandle }] = await sqs.receive("mixed");
  const handles = ["bad", ReceiptHandle, ReceiptHandle].map((one, n) => ({
    Id: `e${n}`,
    ReceiptHandle: one,
  }));
  for (const action of batches.slice(1).reverse())
    expect(codes(await sqs.on("mixed", action, { Entries: handles }))).toEqual([
      "e1 ok",
      "e2 ok",
      "e0 ReceiptHandleIsInvalid",
    ]);
  expect(await sqs.counts("mixed")).toEqual([0, 0, 0]);
});

test("settings: a queue has AWS's defaults, and a second creation changes nothing", async () => {
  const time = expect.stringMatching(/^\d{10}$/);
  await sqs.create("f.fifo", { DelaySeconds: "00", ContentBasedDeduplication: "False" });
  expect(await sqs.attributes("f.fifo")).toEqual({
    QueueArn: arnOf("f.fifo"),
    ApproximateNumberOfMessages: "0",
    ApproximateNumberOfMessagesNotVisible: "0",
    ApproximateNumberOfMessagesDelayed: "0",
    CreatedTimestamp: time,
    LastModifiedTimestamp: time,
    VisibilityTimeout: "30",
    MaximumMessageSize: "1048576",
    MessageRetentionPeriod: "345600",
    DelaySeconds: "0",
    ReceiveMessageWaitTimeSeconds: "0",
    SqsManagedSseEnabled: "true",
    FifoQueue: "true",
    DeduplicationScope: "queue",
    FifoThroughputLimit: "perQueue",
    ContentBasedDeduplication: "false",
  });
  expect(await sqs.on("q", "GetQueueAttributes", { AttributeNames: ["Policy"] })).toEqual({});
});

test("settings: changes at the same time all take effect, and survive a purge", async () => {
  await sqs.create("busy", redrive("q", 3));
  await sqs.send("busy", "m");
  await Promise.all([
    ...[..."abcde", "__proto__"].map((key) => sqs.on("busy", "TagQueue", { Tags: { [key]: key } })),
    sqs.on("busy", "SetQueueAttributes", { Attributes: { RedrivePolicy: "", DelaySeconds: "7" } }),
    sqs.on("busy", "AddPermission", { ...granted, QueueUrl: urlOf("busy") }),
  ]);
  await sqs.on("busy", "UntagQueue", { TagKeys: ["b", "c", "x"] });
  await sqs.on("busy", "PurgeQueue");
  expect(Object.keys((await sqs.on("busy", "ListQueueTags")).Tags).sort()).toEqual([
    "__proto__",
    "a",
    "d",
    "e",
  ]);
  const { Policy, ...others } = await sqs.attributes("busy");
  expect(others).toMatchObject({ DelaySeconds: "7", ApproximateNumberOfMessages: "0" });
  expect(JSON.parse(Policy).Statement).toMatchObject([{ Sid: "l", Action: "SQS:SendMessage" }]);
  expect((await sqs.on("q", "ListDeadLetterSourceQueues")).queueUrls).toEqual([urlOf("source")]);
  await sqs.on("busy", "RemovePermission", { Label: "l" });
  expect(await sqs.attributes("busy")).not.toHaveProperty("Policy");
});

test("lists: pages cover all queues once, and only MaxResults brings a token", {
  tags: "slow",
}, async () => {
  const names = Array.from({ length: 1003 }, (_, n) => `page-${n}`).sort();
  await Promise.all(names.map((name) => sqs.create(name)));
  const whole = await sqs.ask("ListQueues", { QueueNamePrefix: "page-" });
  expect(whole).toEqual({ QueueUrls: names.slice(0, 1000).map(urlOf) });
  const found: string[] = [];
  for (let page: Json = null; page === null || page.NextToken !== undefined;) {
    page = await sqs.ask("ListQueues", {
      QueueNamePrefix: "page",
      MaxResults: 400,
      NextToken: page?.NextToken,
    });
    found.push(...page.QueueUrls);
  }
  expect(found).toEqual(names.map(urlOf));
  expect(await sqs.ask("ListQueues", { QueueNamePrefix: "ü" })).toEqual({});
});

test("accounts: an application can use the account and region that it has at AWS", async () => {
  const own = "arn:aws:sqs:eu-west-1:111122223333:own-dead";
  await sqs.create("own-dead");
  const RedrivePolicy = JSON.stringify({ deadLetterTargetArn: own, maxReceiveCount: 1 });
  await sqs.create("own", { RedrivePolicy });
  const named = { QueueName: "own", QueueOwnerAWSAccountId: "111122223333" };
  expect(await sqs.ask("GetQueueUrl", named)).toEqual({ QueueUrl: urlOf("own") });
  expect(await sqs.ask("StartMessageMoveTask", { SourceArn: own })).toHaveProperty("TaskHandle");
  const { body } = await sqs.raw({ ...requestOf("GetQueueUrl", named), account: "444455556666" });
  expect(body).toContain("/444455556666/own");
});
