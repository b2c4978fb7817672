/**
 * An SQS front end on a node in memory, without sockets. A test can put the node's clock forward.
 * @module
 */

import type { Audit, AuditEvent } from "../../../audit/event.ts";
import { openTestNode, type TestNode } from "../../../node/testing/harness.ts";
import { systemClock } from "../../../platform/process/clock.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import type { NodeOptions } from "../../../replica/api/api.ts";
import { nodeHost } from "../../net/host.ts";
import { Exchange, type SqsReply, type SqsRequest } from "../protocol/http.ts";
import type { SqsOptions } from "../service/service.ts";
import { SqsService } from "../service/service.ts";

// biome-ignore lint/suspicious/noExplicitAny: tests compare replies of many shapes.
export type Json = any;

export const urlOf = (name: string): string => `http://sqs.test/000000000000/${name}`;
export const arnOf = (name: string): string => `arn:aws:sqs:us-east-1:000000000000:${name}`;

export const redrive = (target: string, maxReceiveCount: number) => ({
  RedrivePolicy: JSON.stringify({ deadLetterTargetArn: arnOf(target), maxReceiveCount }),
});

const plainRequest: SqsRequest = {
  from: "127.0.0.1",
  port: 1,
  origin: "http://sqs.test",
  region: "us-east-1",
  account: "000000000000",
  isSecure: false,
  method: "POST",
  url: "/",
  headers: {},
  body: Buffer.alloc(0),
  isOpen: true,
};

/** In the JSON protocol, without a signature. */
export const requestOf = (action: string, input: object): SqsRequest => ({
  ...plainRequest,
  headers: { "x-amz-target": `AmazonSQS.${action}` },
  body: Buffer.from(JSON.stringify(input)),
});

export class TestQueues {
  /** Milliseconds by which the clock is ahead. */
  aheadMs = 0;
  readonly audited: AuditEvent[] = [];
  readonly bugs: unknown[] = [];
  readonly clock = {
    ...systemClock,
    nowMs: () => systemClock.nowMs() + this.aheadMs,
    sinceBootMs: () => systemClock.sinceBootMs() + this.aheadMs,
  };
  /** The memory that the service sees. Set it before `open`. */
  memoryBytes = Number.POSITIVE_INFINITY;
  disk = new MemoryDisk();
  test!: TestNode;
  service!: SqsService;

  async open(options: Partial<NodeOptions> = {}): Promise<this> {
    const all = { valueBytesMax: 8 << 20, ...options };
    return this.serve(await openTestNode(this.disk, all, this.clock));
  }

  /** Uses a node that is open already. */
  serve(test: TestNode, cluster: SqsOptions["cluster"] = null, log?: Audit): this {
    this.test = test;
    const { clock, memoryBytes } = this;
    const host = { ...nodeHost((error) => this.bugs.push(error)), clock, memoryBytes };
    const audit = log ?? { note: (event: AuditEvent) => void this.audited.push(event) };
    this.service = new SqsService({ engine: this.test.node.engine, host, audit, cluster });
    return this;
  }

  /** Lets time pass. The node reads its clock once per turn of the event loop. */
  async pass(seconds: number): Promise<void> {
    this.aheadMs += 1000 * seconds;
    await new Promise(setImmediate);
  }

  async raw(given: Partial<SqsRequest>, exchange = new Exchange()): Promise<SqsReply> {
    return this.service.answer({ ...plainRequest, ...given }, exchange).finally(exchange.close);
  }

  /** @returns the result, or `{ error: "STATUS CODE", message }`. */
  async ask(action: string, input: object = {}, exchange?: Exchange): Promise<Json> {
    const reply = await this.raw(requestOf(action, input), exchange);
    const result = JSON.parse(String(reply.body));
    if (reply.status === 200) return result;
    return { error: `${reply.status} ${result.__type.split("#")[1]}`, message: result.message };
  }

  /** An action on a queue that must succeed. */
  async on(name: string, action: string, input: object = {}): Promise<Json> {
    const result = await this.ask(action, { QueueUrl: urlOf(name), ...input });
    if (result.error !== undefined) throw new Error(`${action}: ${result.error} ${result.message}`);
    return result;
  }

  async create(QueueName: string, attributes: object = {}): Promise<void> {
    const fifo = QueueName.endsWith(".fifo") ? { FifoQueue: "true" } : {};
    await this.on(QueueName, "CreateQueue", { QueueName, Attributes: { ...fifo, ...attributes } });
  }

  send(name: string, MessageBody: string, more: object = {}): Promise<Json> {
    return this.on(name, "SendMessage", { MessageBody, ...more });
  }

  async receive(name: string, more: object = {}): Promise<Json[]> {
    const input = { MaxNumberOfMessages: 10, AttributeNames: ["All"], ...more };
    return (await this.on(name, "ReceiveMessage", input)).Messages ?? [];
  }

  async bodies(name: string, more: object = {}): Promise<string[]> {
    return (await this.receive(name, more)).map(({ Body }) => Body);
  }

  async attributes(name: string): Promise<Json> {
    return (await this.on(name, "GetQueueAttributes", { AttributeNames: ["All"] })).Attributes;
  }

  /** Visible, in flight, delayed. */
  async counts(name: string): Promise<number[]> {
    const all = await this.attributes(name);
    return ["", "NotVisible", "Delayed"].map((one) => +all[`ApproximateNumberOfMessages${one}`]);
  }

  async close(): Promise<void> {
    this.service.close();
    await this.test.node.close();
    const problems = [...this.bugs, ...this.test.alarms];
    if (problems.length > 0) throw new AggregateError(problems, String(problems[0]));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
