/**
 * A client of the AWS SDK for an SQS port, and a load whose history shows lost messages, returning
 * messages and a wrong order.
 * @module
 */
import { type Message, SQS } from "@aws-sdk/client-sqs";
import { pause } from "../../src/platform/testing/wait.ts";

export interface Key {
  readonly id: string;
  readonly secret: string;
}

/** It repeats no request by itself. */
export function sqsAt(
  port: number,
  { id, secret }: Key = { id: "any", secret: "any" },
  host = "127.0.0.1",
): SQS {
  return new SQS({
    endpoint: `http://${host}:${port}`,
    region: "us-east-1",
    credentials: { accessKeyId: id, secretAccessKey: secret },
    useQueueUrlAsEndpoint: false,
    maxAttempts: 1,
  });
}

/** One producer for each of its groups, and as many consumers, on one queue. */
export class QueueLoad {
  /** Bodies whose send was acknowledged. A body is "MARKER GROUP NUMBER". */
  readonly sent = new Set<string>();
  readonly received = new Set<string>();
  readonly deleted = new Set<string>();
  readonly violations: string[] = [];
  private readonly next = new Map<string, number>();
  private readonly client: () => SQS;
  private readonly QueueUrl: string;
  private readonly isFifo: boolean;
  private readonly producers: Promise<void>[];
  private readonly consumers: Promise<void>[];
  private phase: "running" | "draining" | "ended" = "running";

  constructor(client: () => SQS, QueueUrl: string, marker: string, groups = 2) {
    this.client = client;
    this.QueueUrl = QueueUrl;
    this.isFifo = QueueUrl.endsWith(".fifo");
    this.producers = Array.from({ length: groups }, (_, n) => this.produce(marker, `g${n}`));
    this.consumers = this.producers.map(() => this.consume());
  }

  private async produce(marker: string, MessageGroupId: string): Promise<void> {
    const { QueueUrl } = this;
    for (let number = 0; this.phase === "running"; await pause(10)) {
      const MessageBody = `${marker} ${MessageGroupId} ${number}`;
      const fifo = { MessageGroupId, MessageDeduplicationId: `${MessageGroupId}-${number}` };
      const input = { QueueUrl, MessageBody, ...(this.isFifo ? fifo : {}) };
      const isSent = await this.client()
        .sendMessage(input)
        .then(
          () => true,
          () => false,
        );
      if (isSent) this.sent.add(MessageBody);
      // A standard queue would get a repeated message twice.
      if (isSent || !this.isFifo) number++;
    }
  }

  private async consume(): Promise<void> {
    const { QueueUrl } = this;
    const input = { QueueUrl, MaxNumberOfMessages: 10, VisibilityTimeout: 2, WaitTimeSeconds: 1 };
    while (this.phase !== "ended") {
      const gone = new Set(this.deleted);
      try {
        const { Messages = [] } = await this.client().receiveMessage(input);
        for (const message of Messages) this.note(message, gone);
        if (Messages.length === 0) continue;
        const Entries = Messages.map(({ ReceiptHandle }, n) => ({ Id: `${n}`, ReceiptHandle }));
        const { Successful = [] } = await this.client().deleteMessageBatch({ QueueUrl, Entries });
        for (const { Id } of Successful) this.deleted.add(Messages[Number(Id)].Body as string);
      } catch {
        await pause(50);
      }
    }
  }

  /** @param gone - The messages that were deleted before the receive began. */
  private note({ Body = "" }: Message, gone: ReadonlySet<string>): void {
    const [, group, number] = Body.split(" ");
    const next = this.next.get(group) ?? 0;
    if (gone.has(Body)) this.violations.push(`${Body} has returned after its deletion`);
    if (this.isFifo && Number(number) > next) this.violations.push(`${Body} came before ${next}`);
    this.next.set(group, Math.max(next, Number(number) + 1));
    this.received.add(Body);
  }

  /** Stops the producers, and consumes the rest. @returns the violations. */
  async end(): Promise<string[]> {
    this.phase = "draining";
    await Promise.all(this.producers);
    for (let left = 1; left > 0; await pause(50)) {
      const input = { QueueUrl: this.QueueUrl, AttributeNames: ["All" as const] };
      const { Attributes: all = {} } = await this.client().getQueueAttributes(input);
      left =
        Number(all.ApproximateNumberOfMessages) + Number(all.ApproximateNumberOfMessagesNotVisible);
    }
    this.phase = "ended";
    await Promise.all(this.consumers);
    const lost = [...this.sent.difference(this.received)];
    return [...this.violations, ...lost.map((body) => `${body} is lost`)];
  }
}
