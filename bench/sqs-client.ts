/**
 * An SQS client that uses little CPU, so that the server has the machine to itself. It has one
 * connection, speaks the JSON protocol, and signs each request with Signature Version 4.
 * @module
 */
import { createHmac, hash } from "node:crypto";
import { connect, type Socket } from "node:net";

export interface SqsTarget {
  readonly port: number;
  readonly key: { readonly id: string; readonly secret: string };
}

/** The members of the replies that the benchmark reads. */
interface SqsResult {
  readonly QueueUrl?: string;
  readonly Messages?: readonly { readonly Body: string; readonly ReceiptHandle: string }[];
  readonly Failed?: readonly unknown[];
}

const hmac = (key: Buffer | string, text: string): Buffer =>
  createHmac("sha256", key).update(text).digest();

/**
 * Returns a function that writes a request. All its requests are dated with the time of this call.
 */
function signer({ port, key }: SqsTarget): (action: string, body: string) => string {
  const date = `${new Date().toISOString().slice(0, 19).replace(/[-:]/g, "")}Z`;
  const scope = [date.slice(0, 8), "us-east-1", "sqs", "aws4_request"];
  const signingKey = scope.reduce<Buffer>(hmac, Buffer.from(`AWS4${key.secret}`));
  const names = "content-type;host;x-amz-date;x-amz-target";
  const type = "application/x-amz-json-1.0";
  const fixed = `content-type:${type}\nhost:127.0.0.1:${port}\nx-amz-date:${date}`;
  const claim = `Credential=${key.id}/${scope.join("/")}, SignedHeaders=${names}`;
  const before = `AWS4-HMAC-SHA256\n${date}\n${scope.join("/")}\n`;
  return (action, body) => {
    const headers = `${fixed}\nx-amz-target:AmazonSQS.${action}\n`;
    const canonical = `POST\n/\n\n${headers}\n${names}\n${hash("sha256", body)}`;
    const signature = hmac(signingKey, before + hash("sha256", canonical)).toString("hex");
    const authorization = `authorization:AWS4-HMAC-SHA256 ${claim}, Signature=${signature}`;
    const head = `POST / HTTP/1.1\n${headers}${authorization}\ncontent-length:${body.length}\n\n`;
    return head.replaceAll("\n", "\r\n") + body;
  };
}

export class SqsClient {
  private readonly socket: Socket;
  private readonly sign: ReturnType<typeof signer>;
  private received = "";
  private waiting = Promise.withResolvers<SqsResult>();

  constructor(target: SqsTarget) {
    this.sign = signer(target);
    this.socket = connect({ port: target.port, host: "127.0.0.1", noDelay: true });
    this.socket.on("data", (data: Buffer) => this.receive(data.toString("latin1")));
    this.socket.on("error", (error) => this.waiting.reject(error));
    this.socket.on("end", () => this.waiting.reject(new Error("the server closed the connection")));
  }

  /** One call at a time, in ASCII. @throws if the request, or any entry of a batch, is rejected. */
  call(action: string, input: object): Promise<SqsResult> {
    this.waiting = Promise.withResolvers();
    this.socket.write(this.sign(action, JSON.stringify(input)), "latin1");
    return this.waiting.promise;
  }

  private receive(text: string): void {
    this.received += text;
    const [head, length] =
      /^HTTP.*?\ncontent-length: *(\d+).*?\r\n\r\n/is.exec(this.received) ?? [];
    if (head === undefined || this.received.length < head.length + Number(length)) return;
    const body = this.received.slice(head.length);
    this.received = "";
    const result: SqsResult | null = head.startsWith("HTTP/1.1 200")
      ? JSON.parse(body || "{}")
      : null;
    if (result === null || result.Failed?.length) this.waiting.reject(new Error(head + body));
    else this.waiting.resolve(result);
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}

/** Sends a batch, receives one, and deletes it. @returns the number of deleted messages. */
export async function cycle(
  client: SqsClient,
  QueueUrl: unknown,
  batch: number,
  MessageBody: string,
): Promise<number> {
  const write = (action: string, all: readonly object[]) =>
    batch === 1
      ? client.call(action, { QueueUrl, ...all[0] })
      : client.call(`${action}Batch`, {
          QueueUrl,
          Entries: all.map((one, n) => ({ Id: `${n}`, ...one })),
        });
  await write("SendMessage", Array(batch).fill({ MessageBody }));
  const input = { QueueUrl, MaxNumberOfMessages: batch };
  const { Messages = [] } = await client.call("ReceiveMessage", input);
  if (Messages.some(({ Body }) => Body !== MessageBody)) throw new Error("a body has changed");
  const receipts = Messages.map(({ ReceiptHandle }) => ({ ReceiptHandle }));
  if (receipts.length > 0) await write("DeleteMessage", receipts);
  return receipts.length;
}
