/**
 * Requests for the SQS port: mostly valid ones on a few queues, in both protocols, in which some
 * parameters are hostile; and broken HTTP.
 * @module
 */
import { arnOf, redrive, urlOf } from "../../../src/servers/sqs/testing/harness.ts";
import type { Choices } from "../../differential/random.ts";
import { type HttpRequest, type NodeNumber, type Step, sqsMarks } from "../steps.ts";
import { edge, integer, longText, mutate, randomBytes, textOf } from "./values.ts";

type Input = Record<string, unknown>;

const queues = ["a", "dead", "a.fifo", "dead.fifo"];
const oddTexts = [
  ...["", " ", "\0", "\ud800", "\uffff", "😀", "<&]]>\r", "%", ".", "a.fifo", ".*", "All", "true"],
  ...["__proto__", "constructor", "toString", "{}", "[]", "null", '{"toString":1}', "AWS.a"],
  `{"Statement":{"Sid":${"[".repeat(10_000)}${"]".repeat(10_000)}}}`,
];

/** The names of the items of a list or a map in the Query protocol. */
const itemNames: Readonly<Record<string, string>> = {
  Actions: "ActionName",
  tags: "Tag",
  Tags: "Tag",
  TagKeys: "TagKey",
  AWSAccountIds: "AWSAccountId",
  Attributes: "Attribute",
  AttributeNames: "AttributeName",
  MessageAttributes: "MessageAttribute",
  MessageAttributeNames: "MessageAttributeName",
  MessageSystemAttributes: "MessageSystemAttribute",
};

function pairsOf(action: string, path: string, value: unknown): string[] {
  const encode = (text: unknown): string => encodeURIComponent(String(text).toWellFormed());
  if (typeof value !== "object" || value === null) return [`${path}=${encode(value)}`];
  return Object.entries(value).flatMap(([member, one]) => {
    const item = member === "Entries" ? `${action}RequestEntry` : itemNames[member];
    const name = `${path && `${path}.`}${encode(typeof item === "string" ? item : member)}`;
    if (typeof item !== "string" || typeof one !== "object" || one === null)
      return pairsOf(action, name, one);
    const key = item === "Tag" ? "Key" : "Name";
    const items = Array.isArray(one)
      ? one
      : Object.entries(one).map(([text, Value]) => ({ [key]: text, Value }));
    return items.flatMap((each, n) => pairsOf(action, `${name}.${n + 1}`, each));
  });
}

export class Queues {
  private readonly c: Choices;

  constructor(choices: Choices) {
    this.c = choices;
  }

  /** Each member is present with a probability of 1 / `rarity`. */
  private some(members: Input, rarity = 3): Input {
    return Object.fromEntries(Object.entries(members).filter(() => this.c.once(rarity)));
  }

  private attributes(queue: string): Input {
    const { c } = this;
    const isFifo = queue.endsWith(".fifo");
    const target = c.once(8) ? c.of(queues) : isFifo ? "dead.fifo" : "dead";
    const allowed = { redrivePermission: "byQueue", sourceQueueArns: [arnOf(c.of(queues))] };
    const fifo = {
      ContentBasedDeduplication: c.of(["true", "false"]),
      DeduplicationScope: c.of(["queue", "messageGroup"]),
    };
    const rare = {
      DelaySeconds: `${c.below(2)}`,
      MessageRetentionPeriod: "60",
      KmsMasterKeyId: "k",
      MaximumMessageSize: c.of(["1024", "1048576", "1048576"]),
      Policy: c.once(3) ? oddTexts.at(-1) : this.json({ Statement: [{ Effect: "Allow" }] }),
      RedriveAllowPolicy: this.json(c.once(4) ? allowed : { redrivePermission: "allowAll" }),
    };
    const { RedrivePolicy } = redrive(target, 1 + c.below(2));
    return {
      VisibilityTimeout: `${c.below(2)}`,
      ...(queue.startsWith("a") ? { RedrivePolicy: this.json(JSON.parse(RedrivePolicy)) } : {}),
      ...this.some({ ...rare, ...(isFifo ? fifo : {}) }, 6),
    };
  }

  private message(queue: string): Input {
    const { c } = this;
    const value = c.of([
      { DataType: "String.x", StringValue: "é<" },
      { DataType: "Number", StringValue: integer(c) },
      { DataType: "Binary", BinaryValue: btoa(randomBytes(c, 1 + c.below(9))) },
    ]);
    const trace = { DataType: "String", StringValue: "Root=1-5759e988-bd862e3fe1be46a994272793" };
    const fifo = { MessageGroupId: `g${c.below(4)}`, MessageDeduplicationId: `${c.below(500)}` };
    return {
      MessageBody: c.once(6) ? "b".padEnd(longText(c).length, "é&") : `m${c.below(50)}`,
      ...(queue.endsWith(".fifo") ? fifo : this.some({ DelaySeconds: c.below(2) }, 8)),
      ...this.some({
        MessageAttributes: { [c.of(["x", "x.y", "__proto__"])]: value },
        MessageSystemAttributes: { AWSTraceHeader: trace },
      }),
    };
  }

  /** Valid parameters of the actions on messages. */
  private traffic(queue: string): Record<string, () => Input> {
    const { c } = this;
    const batch = (entry: () => Input) => (): Input => ({
      Entries: c.list(1 + c.below(11), entry).map((one, n) => ({ Id: `e${n}`, ...one })),
    });
    const receipt = (): Input => ({ ReceiptHandle: `${sqsMarks.receipt}${c.below(10)}` });
    const change = (): Input => ({ ...receipt(), VisibilityTimeout: c.of([0, 0, 1, 43_200]) });
    return {
      SendMessage: () => this.message(queue),
      SendMessageBatch: batch(() => this.message(queue)),
      ReceiveMessage: () => ({
        MaxNumberOfMessages: 1 + c.below(10),
        ...this.some({ AttributeNames: ["All"], MessageAttributeNames: [c.of(["All", "x.*"])] }, 2),
        ...this.some({ VisibilityTimeout: c.below(2), ReceiveRequestAttemptId: `${c.below(3)}` }),
        ...this.some({ WaitTimeSeconds: c.of([1, 20]) }, 8),
      }),
      DeleteMessage: receipt,
      DeleteMessageBatch: batch(receipt),
      ChangeMessageVisibility: change,
      ChangeMessageVisibilityBatch: batch(change),
    };
  }

  /** Valid parameters of the other actions. */
  private management(queue: string): Record<string, () => Input> {
    const { c } = this;
    const none = (): Input => ({});
    const page = (): Input => this.some({ MaxResults: 1 + c.below(3), NextToken: btoa(queue) });
    const SourceArn = arnOf(queue.replace(/^a/, "dead"));
    const Label = `l${c.below(3)}`;
    const Tags = { [`t${c.below(3)}`]: "v" };
    const move = { DestinationArn: arnOf(c.of(queues)), MaxNumberOfMessagesPerSecond: 5 };
    return {
      DeleteQueue: none,
      PurgeQueue: none,
      ListQueueTags: none,
      ListQueues: page,
      ListDeadLetterSourceQueues: page,
      CreateQueue: () => ({ ...this.creation(queue), ...this.some({ tags: Tags }) }),
      GetQueueUrl: () => ({ QueueName: queue }),
      GetQueueAttributes: () => ({ AttributeNames: [c.of(["All", "Policy", "QueueArn"])] }),
      SetQueueAttributes: () => ({ Attributes: this.attributes(queue) }),
      TagQueue: () => ({ Tags }),
      UntagQueue: () => ({ TagKeys: Object.keys(Tags) }),
      AddPermission: () => ({ Label, AWSAccountIds: ["1".repeat(12)], Actions: ["SendMessage"] }),
      RemovePermission: () => ({ Label }),
      StartMessageMoveTask: () => ({ SourceArn, ...this.some(move) }),
      CancelMessageMoveTask: () => ({ TaskHandle: sqsMarks.task }),
      ListMessageMoveTasks: () => ({ SourceArn, MaxResults: 1 + c.below(10) }),
    };
  }

  private creation(QueueName: string): Input {
    const fifo = QueueName.endsWith(".fifo") ? { FifoQueue: "true" } : {};
    return { QueueName, Attributes: { ...fifo, ...this.attributes(QueueName) } };
  }

  private hostile(value: unknown): unknown {
    const { c } = this;
    return c.of<() => unknown>([
      () => c.of(oddTexts),
      () => (typeof value === "string" ? mutate(c, value) : Number(integer(c))),
      () => (typeof value === "string" ? longText(c) : Number(edge(c))),
      () => c.of<unknown>([null, true, -1, 0.5, 1e308, [], [null], {}, { toString: 1 }]),
      () => Object.fromEntries([[c.of(oddTexts), Object.values(value ?? {})[0]]]),
      () => c.list(c.of([2, 11, 60]), () => (Array.isArray(value) ? value[0] : "x")),
    ])();
  }

  /** The value in JSON. In some calls, some of its parts are hostile. */
  private json(value: unknown): string {
    const rarity = this.c.once(4) ? this.c.of([5, 20]) : 1e6;
    let left = 3;
    const change = (_: string, part: unknown): unknown =>
      this.c.once(rarity) && left-- > 0 ? this.hostile(part) : part;
    return JSON.stringify(value, change);
  }

  /** A signature of a key that exists. It is never right. */
  private signature(): Record<string, string> {
    const { c } = this;
    const changed = (text: string): string =>
      c.once(3) ? mutate(c, text).replace(/[^ -~\x80-\xff]/g, "") : text;
    const names = `host;x-amz-target;${c.of(["date", "__proto__", "constructor", "set-cookie"])}`;
    const rest = `us-east-1/sqs/aws4_request, SignedHeaders=${names}`;
    const claim = changed(`${rest}, Signature=${"0".repeat(64)}`);
    return {
      authorization: `AWS4-HMAC-SHA256 Credential=${sqsMarks.key}/${sqsMarks.day}/${claim}`,
      [c.once(6) ? "date" : "x-amz-date"]: changed(`${sqsMarks.day}T${sqsMarks.time}Z`),
    };
  }

  private request(queue: string, Action: string, given: Input): HttpRequest {
    const { c } = this;
    const json = this.json({ QueueUrl: urlOf(queue), ...given });
    const headers = c.once(20) ? this.signature() : {};
    const broken = (text: string): string => (c.once(25) ? mutate(c, text) : text);
    if (c.once(2)) {
      const target = { "x-amz-target": `AmazonSQS.${Action}` };
      const body = broken(textOf(Buffer.from(json)));
      return { method: "POST", path: "/", headers: { ...headers, ...target }, body };
    }
    const form = broken([`Action=${Action}`, ...pairsOf(Action, "", JSON.parse(json))].join("&"));
    const path = c.of(["/", `/000000000000/${queue}`]);
    if (!c.once(5) || !/^[!-~]{1,8000}$/.test(form))
      return { method: "POST", path, headers, body: form };
    return { method: "GET", path: `${path}?${form}`, headers, body: "" };
  }

  /** A request for any action. */
  private any(queue = this.c.of(queues)): HttpRequest {
    const { c } = this;
    const actions = c.once(4) ? this.management(queue) : this.traffic(queue);
    const name = c.of(Object.keys(actions));
    return this.request(queue, name, actions[name]());
  }

  private brokenHttp(): string {
    const { c } = this;
    const { method, path, headers, body } = this.any();
    const lines = Object.entries({ host: "localhost", ...headers }).map((pair) => pair.join(": "));
    const chunked = `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`;
    const [length, content] = c.of([
      [`content-length: ${body.length}`, body],
      [`content-length: ${integer(c)}`, body],
      ["transfer-encoding: chunked", chunked],
    ]);
    const odd = ["expect: 100-continue", "connection: upgrade\r\nupgrade: h2c", "set-cookie: a"];
    const more = c.list(c.below(3), () => c.of([...odd, ...lines, `x: ${longText(c)}`]));
    const verb = c.once(6) ? c.of(["HEAD", "CONNECT", "OPTIONS", "PRI"]) : method;
    const url = c.once(8) ? c.of(["*", "//%", "http://a/b?%", "/?X-Amz-Algorithm=%"]) : path;
    const first = `${verb} ${url} HTTP/1.${c.below(2)}`;
    const text = [first, ...lines, length, ...more, "", content].join("\r\n");
    return c.once(2) ? mutate(c, text) : text;
  }

  next(node: NodeNumber): Step {
    const { c } = this;
    if (c.once(6)) {
      const bytes = c.list(1 + c.below(2), () => this.brokenHttp()).join("");
      const cut = c.below(bytes.length);
      return { kind: "http", node, pieces: [bytes.slice(0, cut), bytes.slice(cut)] };
    }
    const queue = c.of(queues);
    const names = [...new Set([queue.replace(/^a/, "dead"), queue])];
    const first = names.map((name) => this.request(name, "CreateQueue", this.creation(name)));
    for (const action of ["SendMessageBatch", "ReceiveMessage"])
      first.push(this.request(queue, action, this.traffic(queue)[action]()));
    const requests = [...first, ...c.list(1 + c.below(14), () => this.any(queue))];
    return { kind: "sqs", node, requests, isAtOnce: c.once(4) };
  }
}
