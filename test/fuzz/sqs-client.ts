/**
 * Runs the steps on the SQS ports, and fills in what only the nodes know: handles and an access
 * key.
 * @module
 */
import { Agent, request as httpRequest } from "node:http";
import { connect } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import { bytesOf } from "./generate/values.ts";
import type { Nodes, NodesOptions } from "./nodes.ts";
import { type HttpRequest, type NodeNumber, type Step, sqsMarks } from "./steps.ts";

/** A client disconnects after this time if its request may wait, or may be incomplete. */
const replyTimeoutMs = 40;

interface Answer {
  /** 0: there is no reply, and `body` has the reason. */
  readonly status: number;
  readonly body: string;
}

export class SqsClient {
  private readonly nodes: Nodes;
  private readonly found: NodesOptions["found"];
  private readonly agent = new Agent({ keepAlive: true });
  /** From the last receive that returned messages. */
  private receipts: string[] = [];
  private task = "";
  private keyId: string | null = null;

  constructor(nodes: Nodes, found: NodesOptions["found"]) {
    this.nodes = nodes;
    this.found = found;
  }

  async take(step: Step & { kind: "sqs" | "http" }): Promise<void> {
    this.keyId ??= (await this.nodes.all[0].queues.operations.createAccessKey("default")).id;
    if (step.kind === "http") await this.bytes(step.node, step.pieces);
    else if (step.isAtOnce)
      await Promise.all(step.requests.map((request) => this.check(step.node, request)));
    else for (const request of step.requests) await this.check(step.node, request);
    await this.checkOthers(step.node);
  }

  private fill(text: string): string {
    const [day, time] = new Date()
      .toISOString()
      .replace(/[-:]|\..*/g, "")
      .split("T");
    return text
      .replace(
        new RegExp(`${sqsMarks.receipt}(\\d)`, "g"),
        (all, n) => this.receipts[n % this.receipts.length] ?? all,
      )
      .replaceAll(sqsMarks.task, this.task)
      .replaceAll(sqsMarks.key, this.keyId ?? "")
      .replaceAll(sqsMarks.day, day)
      .replaceAll(sqsMarks.time, time);
  }

  private send(node: NodeNumber, { method, path, headers, body }: HttpRequest, timeout = 0) {
    const { port } = this.nodes.all[node].sqs;
    const filled = Object.entries(headers).map(([name, value]) => [name, this.fill(value)]);
    const options = { method, path: this.fill(path), headers: Object.fromEntries(filled) };
    return new Promise<Answer>((resolve) => {
      const to = { host: "127.0.0.1", port, agent: this.agent, timeout };
      const failed = ({ message }: Error): void => resolve({ status: 0, body: message });
      const request = httpRequest({ ...to, ...options }, (response) => {
        const status = response.statusCode ?? 0;
        response
          .toArray()
          .then((all) => resolve({ status, body: `${Buffer.concat(all)}` }), failed);
      });
      request.on("timeout", () => request.destroy()).on("error", failed);
      request.end(bytesOf(this.fill(body)));
    });
  }

  private async check(node: NodeNumber, request: HttpRequest): Promise<void> {
    const mayWait = `${request.path}${request.body}`.includes("WaitTime");
    const { status, body } = await this.send(node, request, mayWait ? replyTimeoutMs : 0);
    if (status === 0 && mayWait) return;
    const isWellFormed = request.headers["x-amz-target"] ? isJson(body) : isXml(body);
    const detail = `${status} ${body.slice(0, 300)}`;
    if (status === 500) this.found({ kind: "internal error", detail });
    else if (!isWellFormed) this.found({ kind: "broken reply", detail });
    this.receipts = body.match(/(?<=ReceiptHandle(":"|>))[\w-]+/g) ?? this.receipts;
    this.task = /TaskHandle(?:":"|>)([\w-]+)/.exec(body)?.[1] ?? this.task;
  }

  private async bytes(node: NodeNumber, pieces: readonly string[]): Promise<void> {
    const socket = connect({ port: this.nodes.all[node].sqs.port, host: "127.0.0.1" });
    const ended = new Promise((resolve) => socket.on("error", () => {}).once("close", resolve));
    socket.setNoDelay().setTimeout(replyTimeoutMs, () => socket.destroy());
    socket.on("data", (data: Buffer) => {
      if (data.includes("HTTP/1.1 500")) this.found({ kind: "internal error", detail: `${data}` });
    });
    for (const piece of pieces) {
      await new Promise((resolve) => socket.write(bytesOf(this.fill(piece)), resolve));
      await nextTurn();
    }
    await ended;
  }

  /** Another client passes a message through a queue of its own. */
  private async checkOthers(node: NodeNumber): Promise<void> {
    const ask = async (action: string, input: object) => {
      const headers = { "x-amz-target": `AmazonSQS.${action}` };
      const body = JSON.stringify({ QueueName: "bystander", QueueUrl: "bystander", ...input });
      const answer = await this.send(node, { method: "POST", path: "/", headers, body });
      if (answer.status === 200 && (action !== "ReceiveMessage" || answer.body.includes("hello")))
        return JSON.parse(answer.body);
      const detail = `${action} of another client: ${answer.status} ${answer.body}`;
      this.found({ kind: "other client affected", detail });
      return {};
    };
    await ask("CreateQueue", {});
    await ask("SendMessage", { MessageBody: "hello" });
    const { Messages = [] } = await ask("ReceiveMessage", {});
    for (const message of Messages) await ask("DeleteMessage", message);
  }

  close(): void {
    this.agent.destroy();
  }
}

function isXml(text: string): boolean {
  const hasOneRoot = /^<\?xml[^>]*><(\w+)( .*<\/\1>|\/>)$/s.test(text);
  return hasOneRoot && !/[^\t\n -\ufffd]|&(?!#?\w+;)/.test(text);
}

function isJson(text: string): boolean {
  try {
    return typeof JSON.parse(text) === "object";
  } catch {
    return false;
  }
}
