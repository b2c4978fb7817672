// Goal: only the holder of an access key acts as its user, within that user's rules. Both protocols
// work over real sockets, and no client can fill the memory.
// Method: the AWS SDK signs, and the test changes what it has signed. Others are by hand.
// @module-tag real-time
// @module-tag slow

import { once } from "node:events";
import { Agent, request as httpRequest, Server } from "node:http";
import { connect } from "node:net";
import { SQS, type SQSClientConfig } from "@aws-sdk/client-sqs";
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import { arnOf, type Json, redrive, TestQueues, urlOf } from "../sqs/testing/harness.ts";
import { SqsListener } from "./sqs-listener.ts";

const sqs = new TestQueues();
let listener: SqsListener;
const sockets = {
  bind: ["127.0.0.1"],
  port: 0,
  region: "us-east-1",
  account: "000000000000",
  connectionsMax: 100,
  isProtected: () => true,
};
const users = () => sqs.test.node.engine.users;

beforeAll(async () => {
  await sqs.open();
  listener = await SqsListener.open(sqs.service, sockets);
  for (const name of ["orders", "orders-dead", "secret"]) await sqs.create(name);
});
afterAll(async () => {
  await listener.close();
  await sqs.close();
});

function clientOf(accessKeyId: string, secretAccessKey: string, more: SQSClientConfig = {}): SQS {
  const endpoint = `http://127.0.0.1:${listener.port}`;
  const credentials = { accessKeyId, secretAccessKey };
  return new SQS({
    endpoint,
    region: "eu-west-1",
    credentials,
    maxAttempts: 1,
    useQueueUrlAsEndpoint: false,
    ...more,
  });
}

async function keyOf(user: string, rules: string) {
  await users().set(user, rules.split(" "));
  const { id, secret } = await sqs.service.operations.createAccessKey(user);
  return { id, secret, client: clientOf(id, secret) };
}

const outcome = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "ok",
    (error) => `${error.$metadata.httpStatusCode} ${error.Code}`,
  );

async function http(path: string, given: Json = {}) {
  const { method = "GET", headers = {}, body = "", port = listener.port, agent = false } = given;
  const sent = httpRequest({
    host: "127.0.0.1",
    port,
    path,
    method,
    headers,
    agent,
  });
  const [response] = await once(sent.end(body), "response");
  return { status: response.statusCode, text: Buffer.concat(await response.toArray()).toString() };
}

const form = (fields: Record<string, string>, path = "/") =>
  http(path, { method: "POST", body: new URLSearchParams(fields).toString() });

test("access: without a password any signature passes, but no browser", async () => {
  expect(await outcome(clientOf("any", "thing").listQueues())).toBe("ok");
  expect((await http("/?Action=ListQueues")).status).toBe(200);
  for (const headers of [
    { origin: "http://evil.test" },
    { "sec-fetch-site": "cross-site" },
    { host: "evil.test" },
  ])
    expect((await http("/?Action=ListQueues", { headers })).status).toBe(403);
  expect((await sqs.raw({ url: "/?Action=ListQueues", isOpen: false })).status).toBe(403);
});

test("Query: parameters come from a form or the URL, and the reply is XML", async () => {
  const path = "/000000000000/xml";
  const created = await form({
    Action: "CreateQueue",
    QueueName: "xml",
    "Attribute.1.Name": "VisibilityTimeout",
    "Attribute.1.Value": "0",
    "Tag.1.Key": "a",
    "Tag.1.Value": "<b>",
  });
  expect(created.text).toContain(
    `<CreateQueueResult><QueueUrl>http://127.0.0.1:${listener.port}${path}</QueueUrl>`,
  );
  expect((await http(`${path}?Action=ListQueueTags`)).text).toContain(
    "<Tag><Key>a</Key><Value>&lt;b&gt;</Value></Tag>",
  );
  const entry = "SendMessageBatchRequestEntry";
  const attribute = `${entry}.1.MessageAttribute.1`;
  const sent = await form(
    {
      Action: "SendMessageBatch",
      [`${entry}.1.Id`]: "a",
      [`${entry}.1.MessageBody`]: "x & y\r\nü",
      [`${entry}.2.Id`]: "b",
      [`${entry}.2.MessageBody`]: "\x01",
      [`${attribute}.Name`]: "n",
      [`${attribute}.Value.DataType`]: "Binary",
      [`${attribute}.Value.BinaryValue`]: "AP8=",
    },
    path,
  );
  expect(sent.text).toMatch(
    /<SendMessageBatchResultEntry><Id>a<.*<BatchResultErrorEntry><Id>b<\/Id><SenderFault>true</,
  );
  const { text } = await http(
    `${path}?Action=ReceiveMessage&AttributeName.1=All&MessageAttributeName=All`,
  );
  expect(text).toContain(
    "<Body>x &amp; y&#xD;\nü</Body><Attribute><Name>SenderId</Name><Value>000000000000</Value>",
  );
  expect(text).toContain(
    "<MessageAttribute><Name>n</Name><Value><BinaryValue>AP8=</BinaryValue><DataType>",
  );
  const missing = await http("/000000000000/none?Action=PurgeQueue");
  expect(missing).toEqual({
    status: 400,
    text: expect.stringContaining(
      "<Type>Sender</Type><Code>AWS.SimpleQueueService.NonExistentQueue</Code>",
    ),
  });
  expect(missing.text).toContain("for this wsdl version.</Message><Detail/>");
  expect((await http("/?Version=1")).text).toContain("MissingAction");
  expect(await http(path)).toEqual({ status: 404, text: expect.stringContaining("<UnknownOper") });
  expect((await http(`${path}?Action=ListQueues`)).text).toContain("InvalidAction");
  expect((await http("/0/orders?Action=ReceiveMessage")).text).toContain("<ReceiveMessageResult/>");
  expect((await http("/?Action=%ff")).text).toContain("MalformedQueryString");
});

test("TLS policy: X-Forwarded-Proto counts only if the queue URLs use https", async () => {
  const Condition = { Bool: { "aws:SecureTransport": "false" } };
  const Statement = { Effect: "Deny", Principal: "*", Action: "sqs:*", Condition };
  await sqs.create("guarded", { Policy: JSON.stringify({ Statement }) });
  const proxied = await SqsListener.open(sqs.service, { ...sockets, origin: "https://sqs.test" });
  onTestFinished(() => proxied.close());
  const statusAt = async ({ port }: SqsListener, scheme: string) => {
    const headers = { "x-forwarded-proto": scheme };
    return (await http("/0/guarded?Action=ListQueueTags", { port, headers })).status;
  };
  expect(await statusAt(listener, "https")).toBe(403);
  expect([await statusAt(proxied, "http"), await statusAt(proxied, "https")]).toEqual([403, 200]);
});

test("limits: 1 MiB passes; a longer request and pipelining are refused", {
  tags: "slow",
}, async () => {
  const client = clientOf("any", "thing");
  const { QueueUrl } = await client.createQueue({ QueueName: "large" });
  const MessageBody = '"'.repeat(1 << 20);
  await Promise.all(
    Array.from({ length: 20 }, () => client.sendMessage({ QueueUrl, MessageBody })),
  );
  const receives = Array.from({ length: 2 }, () =>
    client.receiveMessage({ QueueUrl, MaxNumberOfMessages: 10 }),
  );
  for (const { Messages = [] } of await Promise.all(receives))
    expect(Messages.map(({ Body }) => Body === MessageBody)).toEqual(Array(10).fill(true));
  expect((await http("/", { method: "POST", body: "x".repeat(8 << 20) })).status).toBe(413);
  const endless = { method: "POST", headers: { "content-length": 1e12 } };
  expect((await http("/", endless)).status).toBe(413);
  const socket = connect(listener.port, "127.0.0.1")
    .on("error", () => {})
    .resume();
  socket.write(
    "GET /0/orders?Action=ReceiveMessage&WaitTimeSeconds=20 HTTP/1.1\r\nHost: [::1]\r\n\r\n".repeat(
      1000,
    ),
  );
  await new Promise((closed) => socket.once("close", closed));
  await until(() => sqs.service.counters.waiting === 0);
});

/** Opens a connection, and sends the start of a request whose body would have 7 MiB. */
function stalledUpload() {
  const socket = connect(listener.port, "127.0.0.1").on("error", () => {});
  socket.write(`POST / HTTP/1.1\r\nContent-Length: ${7 << 20}\r\n\r\n${"x".repeat(100_000)}`);
  onTestFinished(() => void socket.destroy());
  return socket;
}

test("limits: a stalled upload is rejected once another request needs its memory", async () => {
  const screen = vi.spyOn(sqs.service, "screen");
  onTestFinished(() => screen.mockRestore());
  const stalled = [stalledUpload(), stalledUpload()];
  const rejection = Promise.any(stalled.map((socket) => once(socket, "data")));
  await until(() => screen.mock.settledResults.length === 2);
  const headers = { "transfer-encoding": "chunked" };
  const reply = http("/?Action=ListQueues", { method: "POST", headers, body: "x".repeat(100_000) });
  expect((await reply).status).toBe(200);
  expect(String(await rejection)).toMatch(/^HTTP\/1.1 503.*arrived too slowly/s);
});

test("limits: an authenticated connection does not wait for other uploads", async () => {
  const agent = new Agent({ keepAlive: true });
  const screen = vi.spyOn(sqs.service, "screen");
  onTestFinished(() => {
    agent.destroy();
    screen.mockRestore();
  });
  await http("/?Action=ListQueues", { agent });
  const stalled = [stalledUpload(), stalledUpload()];
  for (const socket of stalled) socket.resume();
  await until(() => screen.mock.settledResults.length === 2);
  const request = { agent, method: "POST", body: "x".repeat(3 << 20) };
  expect((await http("/?Action=ListQueues", request)).status).toBe(200);
  // Neither upload had to be rejected to make room.
  expect(stalled.map(({ bytesRead }) => bytesRead)).toEqual([0, 0]);
});

test("limits: the number of connections and their idle time are bounded", async () => {
  const listen = vi.spyOn(Server.prototype, "listen");
  const small = await SqsListener.open(sqs.service, { ...sockets, connectionsMax: 1 });
  const [server] = listen.mock.contexts as Server[];
  listen.mockRestore();
  const first = connect(small.port, "127.0.0.1");
  await until(() => small.connections === 1);
  await once(connect(small.port, "127.0.0.1").resume(), "close");
  expect([first.closed, small.connections]).toEqual([false, 1]);
  // Node enforces these limits with timers that a test cannot advance.
  expect(server).toMatchObject({ headersTimeout: 10_000, requestTimeout: 60_000, timeout: 75_000 });
  first.destroy();
  await small.close();
});

test("stop: a receive gets its messages even if the log needs more than two seconds", async () => {
  await sqs.create("late");
  await sqs.send("late", "job");
  const stopping = await SqsListener.open(sqs.service, sockets);
  const log = Promise.withResolvers<void>();
  const answer = sqs.service.answer.bind(sqs.service);
  const slow = vi.spyOn(sqs.service, "answer").mockImplementation(async (...request) => {
    const reply = await answer(...request);
    await log.promise;
    return reply;
  });
  onTestFinished(() => slow.mockRestore());
  const received = http("/0/late?Action=ReceiveMessage", { port: stopping.port });
  await until(() => slow.mock.calls.length === 1);
  const closed = stopping.close(log.promise);
  setTimeout(log.resolve, 2200);
  expect((await received).text).toContain("<Body>job</Body>");
  await closed;
});

test("access: with a password, a request needs the right signature of a key", async () => {
  await users().set("default", [">password"]);
  const { id, secret, client } = await keyOf("all", "on ~* +@all");
  expect(await outcome(client.listQueues())).toBe("ok");
  expect((await http("/?Action=ListQueues")).text).toContain("MissingAuthenticationToken");
  expect(
    await outcome(
      clientOf("any", "thing").sendMessage({
        QueueUrl: urlOf("orders"),
        MessageBody: "x".repeat(100_000),
      }),
    ),
  ).toBe("403 InvalidClientTokenId");
  expect(await outcome(clientOf(id, `${secret}x`).listQueues())).toBe("403 SignatureDoesNotMatch");
  for (const systemClockOffset of [-16 * 60_000, 16 * 60_000])
    expect(await outcome(clientOf(id, secret, { systemClockOffset }).listQueues())).toBe(
      "403 SignatureDoesNotMatch",
    );
  const changes: ((request: Json) => void)[] = [
    (request) =>
      Object.assign(request, {
        body: new TextDecoder().decode(request.body).replace("orders", "secret"),
      }),
    (request) => Object.assign(request.headers, { "x-amz-target": "AmazonSQS.DeleteQueue" }),
    (request) => Object.assign(request, { query: { more: "1" } }),
  ];
  for (const change of changes) {
    const changed = clientOf(id, secret);
    changed.middlewareStack.add(
      (next) => (args) => {
        change(args.request);
        return next(args);
      },
      { step: "deserialize" },
    );
    expect(await outcome(changed.listQueueTags({ QueueUrl: urlOf("orders") }))).toBe(
      "403 SignatureDoesNotMatch",
    );
  }
  expect(sqs.audited).toContainEqual(
    expect.objectContaining({ event: "login", what: "sqs", code: "SignatureDoesNotMatch" }),
  );
});

test.each(["host", "x-amz-target"])(
  "access: a signature must cover the header %s",
  async (name) => {
    const { client } = await keyOf("partial", "on ~* +sqs");
    const signer = await client.config.signer();
    const headers = { host: "localhost", "x-amz-target": "AmazonSQS.ListQueues" };
    const request = {
      method: "POST",
      protocol: "http:",
      hostname: "localhost",
      path: "/",
      headers,
    };
    const send = async (unsignableHeaders: Set<string>) =>
      http("/", await signer.sign(request, { unsignableHeaders }));
    expect((await send(new Set())).status).toBe(200);
    expect((await send(new Set([name]))).text).toContain("IncompleteSignature");
  },
);

test("access: a form may have X-Amz-Target, but then its content type must be signed", async () => {
  const { client } = await keyOf("form", "on ~* +sqs");
  const signer = await client.config.signer();
  const headers = {
    host: "localhost",
    "content-type": "application/x-www-form-urlencoded;charset=utf-8",
    "x-amz-target": "AmazonSQSv20121105.ListQueues",
  };
  const place = { method: "POST", protocol: "http:", hostname: "localhost", path: "/" };
  const request = { ...place, headers, body: "Action=ListQueues" };
  const send = async (options: object) =>
    (await http("/", await signer.sign(request, options))).text;
  expect(await send({})).toContain("<QueueUrl>");
  expect(await send({ signingService: "s3" })).toContain("<QueueUrl>");
  expect(await send({ signingService: "sns" })).toContain("correct service");
  expect(await send({ unsignableHeaders: new Set(["content-type"]) })).toContain("Incomplete");
});

test("access: the large body of an unauthenticated client is not kept", async () => {
  await users().set("default", [">password"]);
  const answer = vi.spyOn(sqs.service, "answer");
  onTestFinished(() => answer.mockRestore());
  expect((await http("/", { method: "POST", body: "x".repeat(100_000) })).status).toBe(403);
  expect(answer).not.toHaveBeenCalled();
});

test("access: a signature in the URL is valid until it expires", async () => {
  const { client } = await keyOf("linked", "on ~* +sqs");
  const signer = await client.config.signer();
  const query = { Action: "SendMessage", MessageBody: "a b+ü*", "MessageBody-": "" };
  const request = {
    method: "GET",
    protocol: "http:",
    hostname: "localhost",
    path: "/000000000000/secret",
    query,
    headers: { host: "localhost" },
  };
  for (const [ageMs, status] of [
    [0, 200],
    [700_000, 403],
  ]) {
    const signed = await (signer as Json).presign(request, {
      expiresIn: 600,
      signingDate: new Date(Date.now() - ageMs),
    });
    expect(
      (
        await http(`${request.path}?${new URLSearchParams(signed.query)}`, {
          headers: request.headers,
        })
      ).status,
    ).toBe(status);
  }
});

test("access: the rules of the user decide about each action and each queue", async () => {
  const { client } = await keyOf(
    "shop",
    "on ~sqs:orders* +sqs|sendmessage +sqs|listqueues +sqs|setqueueattributes",
  );
  const Entries = [{ Id: "a", MessageBody: "m" }];
  const orders = { QueueUrl: urlOf("orders") };
  const secret = { QueueUrl: urlOf("secret") };
  expect(await outcome(client.sendMessageBatch({ ...orders, Entries }))).toBe("ok");
  expect(
    await outcome(client.setQueueAttributes({ ...orders, Attributes: redrive("orders-dead", 1) })),
  ).toBe("ok");
  expect((await client.listQueues()).QueueUrls?.map((url) => url.split("/").at(-1))).toEqual([
    "orders",
    "orders-dead",
  ]);
  const mover = (await keyOf("mover", "on ~sqs:orders-dead +sqs")).client;
  const reader = (await keyOf("reader", "on ~* +@read")).client;
  const refused = [
    client.sendMessageBatch({ ...secret, Entries }),
    client.sendMessageBatch({ QueueUrl: urlOf("none"), Entries }),
    client.receiveMessage(orders),
    client.purgeQueue(orders),
    client.setQueueAttributes({ ...orders, Attributes: redrive("secret", 1) }),
    mover.startMessageMoveTask({ SourceArn: arnOf("orders-dead") }),
    mover.startMessageMoveTask({
      SourceArn: arnOf("orders-dead"),
      DestinationArn: arnOf("secret"),
    }),
    reader.receiveMessage(orders),
  ].map(outcome);
  expect(await Promise.all(refused)).toEqual(refused.map(() => "403 AccessDenied"));
  const subject = `queue ${await sqs.service.operations.idOf("orders")}`;
  expect(subject).toMatch(/^queue [0-9a-f]{12}$/);
  expect(sqs.audited.filter(({ what }) => what === "sqs|purgequeue").at(-1)).toMatchObject({
    subject,
    user: "shop",
    code: "AccessDenied",
  });
  expect(JSON.stringify(sqs.audited)).not.toMatch(/orders|secret/);
});

test("audit: a queue has the same id from its creation to its deletion", async () => {
  const { client } = await keyOf("keeper", "on ~* +sqs");
  const { QueueUrl } = await client.createQueue({ QueueName: "brief" });
  const [{ id }] = (await sqs.service.operations.list(null, { prefix: "brief", after: "" })).queues;
  await client.purgeQueue({ QueueUrl });
  await client.deleteQueue({ QueueUrl });
  expect(sqs.audited.slice(-3).map(({ what, subject }) => `${what} ${subject}`)).toEqual(
    ["create", "purge", "delete"].map((verb) => `sqs|${verb}queue queue ${id}`),
  );
});

test("access: a key ends with its user, also for a receive that waits", async () => {
  const { client: owner } = await keyOf("owner", "on ~* +sqs");
  const { QueueUrl } = await owner.createQueue({ QueueName: "watched" });
  const { id, client } = await keyOf("gone", "on ~* +sqs");
  const waiting = outcome(client.receiveMessage({ QueueUrl, WaitTimeSeconds: 20 }));
  await until(() => sqs.service.counters.waiting === 1);
  const late = sqs.service.operations.createAccessKey("gone").catch(() => null);
  await Promise.all([users().delete(["gone"]), late]);
  await users().set("gone", ["on", "~*", "+sqs"]);
  await owner.sendMessage({ QueueUrl, MessageBody: "m" });
  expect(await waiting).toBe("403 InvalidClientTokenId");
  expect((await owner.receiveMessage({ QueueUrl })).Messages).toHaveLength(1);
  expect(users().accessKeys.all.filter((key) => key.id === id || key.user === "gone")).toEqual([]);
});
