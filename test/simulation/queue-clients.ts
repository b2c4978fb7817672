/**
 * The clients of three queues: a FIFO queue, a standard queue, and the dead-letter queue from which
 * move tasks bring its messages back. They ask any node of any group, and record the results for
 * `queue-history.ts`.
 * @module
 */
import { Exchange } from "../../src/servers/sqs/protocol/http.ts";
import { arnOf, type Json, redrive, requestOf } from "../../src/servers/sqs/testing/harness.ts";
import { secret } from "./clients.ts";
import type { Cluster } from "./cluster.ts";
import { faults } from "./faults.ts";
import { need } from "./heal.ts";
import { checkMessages, type Tracked } from "./queue-history.ts";
import { Finding, NoAnswer } from "./world.ts";

const fifo = `${secret}.fifo`;
const plain = `${secret}-plain`;
const dead = `${secret}-dead`;
const queues = [fifo, plain, dead];
/** Longer than a node waits for a leader. */
const replyTimeoutMs = 7000;
const waitSeconds = 1;
/** The share of the sends that kill the leader. */
const killShare = 0.03;

interface Received {
  readonly message: Tracked;
  readonly copy: string;
  readonly ReceiptHandle: string;
}

export class QueueClients {
  private readonly cluster: Cluster;
  private readonly messages = new Map<string, Tracked>();
  /** Only the last drain deletes these, so they move between the queues all the time. */
  private readonly poisoned = new Set<Tracked>();
  private replies = 0;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** @returns null unless the action has succeeded. */
  private async ask(action: string, QueueUrl: string, input: object = {}): Promise<Json> {
    const { world, machines } = this.cluster;
    const { name, process } = world.pick(machines);
    const sqs = process?.sqs ?? null;
    if (process === null || sqs === null) return null;
    const exchange = new Exchange();
    const request = requestOf(action, { QueueUrl, ...input });
    const reply = await world
      .ask(process, () => sqs.answer(request, exchange), replyTimeoutMs)
      .catch((error) => (error instanceof NoAnswer ? null : Promise.reject(error)));
    world.after(0, exchange.close, process);
    world.detail(`${name}: ${action} ${QueueUrl} ${reply?.status} ${reply?.body.slice(0, 200)}`);
    this.cluster.count(`${action} ${reply?.status ?? "open"}`);
    return reply?.status === 200 ? JSON.parse(String(reply.body)) : null;
  }

  /** @throws Finding. */
  async create(): Promise<void> {
    const settings = { [dead]: {}, [plain]: redrive(dead, 1), [fifo]: { FifoQueue: "true" } };
    for (const [QueueName, Attributes] of Object.entries(settings))
      await need(this.cluster.groups[0], "a queue", async () =>
        Boolean(await this.ask("CreateQueue", "", { QueueName, Attributes })),
      );
  }

  private pause(): Promise<void> {
    const { world } = this.cluster;
    return world.sleep(world.between(0, world.chance() < 0.5 ? 4 : 900));
  }

  /** Kills the leader at about the time at which the next send is in the log, but has no reply. */
  private interrupt(batch: readonly Tracked[]): void {
    const { cluster } = this;
    const [leader] = cluster.groups[0].leaders;
    if (batch[0].group === "") for (const message of batch) this.poisoned.add(message);
    cluster.world.after(cluster.world.between(0, 6), () => {
      if (leader === undefined || !cluster.isFaulty) return;
      leader.note("KILL DURING A SEND");
      void faults.kill(leader, cluster);
    });
  }

  /** @param group - Empty: the standard queue. Its sends are not repeated. */
  private async produce(group: string): Promise<void> {
    const { cluster } = this;
    const { world } = cluster;
    while (cluster.isFaulty) {
      const batch = Array.from({ length: world.pick([1, 1, 3]) }, () => {
        const body = `${secret}${group}-${this.messages.size}`;
        const events = { isAcknowledged: false, deliveries: [], deletions: [] };
        const message: Tracked = { body, group, beganMs: world.nowMs, ...events };
        this.messages.set(body, message);
        if (group === "" && world.chance() < 0.3) this.poisoned.add(message);
        return message;
      });
      const Entries = batch.map(({ body }) => ({
        Id: body,
        MessageBody: body.padEnd(world.pick([0, 0, 0, 1500])),
        ...(group && { MessageGroupId: group, MessageDeduplicationId: body }),
      }));
      if (world.chance() < killShare) this.interrupt(batch);
      let result: Json;
      do {
        result = await this.ask("SendMessageBatch", group ? fifo : plain, { Entries });
        await this.pause();
      } while (result === null && group !== "" && cluster.isFaulty);
      for (const message of batch) message.isAcknowledged = result !== null;
    }
  }

  private async receive(queue: string, options: object): Promise<Received[]> {
    const { world } = this.cluster;
    const beganMs = world.nowMs;
    const result = await this.ask("ReceiveMessage", queue, options);
    const reply = this.replies++;
    return (result?.Messages ?? []).map(({ Body, MessageId, ReceiptHandle }: Json, n: number) => {
      const message = this.messages.get(Body.trimEnd());
      if (message === undefined) throw new Finding("forged data", Body);
      const copy = `${queue} ${MessageId}`;
      message.deliveries.push({ copy, beganMs, endedMs: world.nowMs, reply, place: n });
      return { message, copy, ReceiptHandle };
    });
  }

  private async delete(queue: string, all: readonly Received[], isFinal: boolean): Promise<void> {
    const { world } = this.cluster;
    if (all.length === 0) return;
    const deletions = all.map(({ message, copy }) => {
      const deletion = { copy, beganMs: world.nowMs, doneMs: Number.POSITIVE_INFINITY, isFinal };
      message.deletions.push(deletion);
      return deletion;
    });
    const Entries = all.map(({ ReceiptHandle }, n) => ({ Id: `${n}`, ReceiptHandle }));
    const result = await this.ask("DeleteMessageBatch", queue, { Entries });
    for (const { Id } of result?.Successful ?? []) deletions[Id].doneMs = world.nowMs;
  }

  private async consume(queue: string): Promise<void> {
    const { world } = this.cluster;
    while (this.cluster.isFaulty) {
      const received = await this.receive(queue, {
        MaxNumberOfMessages: world.pick([1, 4, 10]),
        VisibilityTimeout: world.pick([0, 1, 2]),
        WaitTimeSeconds: world.pick([0, waitSeconds]),
      });
      await this.pause();
      const done = received.filter(({ message }) => !this.poisoned.has(message));
      if (world.chance() < 0.8) await this.delete(queue, done, false);
    }
  }

  private async move(): Promise<void> {
    const { world } = this.cluster;
    while (this.cluster.isFaulty) {
      await world.sleep(world.between(0, 3000));
      const rate = { MaxNumberOfMessagesPerSecond: world.pick([3, 500]) };
      const task = await this.ask("StartMessageMoveTask", "", { SourceArn: arnOf(dead), ...rate });
      await this.pause();
      if (task !== null && world.chance() < 0.2) await this.ask("CancelMessageMoveTask", "", task);
    }
  }

  /** All clients, until the faults end. */
  async work(): Promise<void> {
    const producers = ["", "a", "b"].map((group) => this.produce(group));
    const consumers = [fifo, fifo, plain].map((queue) => this.consume(queue));
    await Promise.all([...producers, ...consumers, this.move()]);
  }

  private async drain(queue: string): Promise<boolean> {
    for (let isMore = true; isMore;) {
      const received = await this.receive(queue, { MaxNumberOfMessages: 10, VisibilityTimeout: 5 });
      await this.delete(queue, received, true);
      isMore = received.length > 0;
    }
    const AttributeNames = ["", "NotVisible"].map((one) => `ApproximateNumberOfMessages${one}`);
    const counts = await this.ask("GetQueueAttributes", queue, { AttributeNames });
    return counts !== null && AttributeNames.every((name) => counts.Attributes[name] === "0");
  }

  /** Empties the queues of a healthy cluster, and checks the history. @throws Finding. */
  async check(): Promise<void> {
    const { groups, lossMs } = this.cluster;
    // A fork may have taken the queues away.
    if (groups[0].mayFork) return;
    await need(groups[0], "the end of the move task", async () => {
      const list = await this.ask("ListMessageMoveTasks", "", { SourceArn: arnOf(dead) });
      return list !== null && list.Results?.[0].Status !== "RUNNING";
    });
    for (const queue of queues) await need(groups[0], "an empty queue", () => this.drain(queue));
    // The loss of etcd may have undone any write that began before it.
    const all = [...this.messages.values()];
    checkMessages(all.filter(({ beganMs }) => lossMs < beganMs - replyTimeoutMs));
  }
}
