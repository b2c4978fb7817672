// Goal: random requests at random times have the results of a simple model, whichever pages are in
// memory, and also after a crash. The sections of a queue's tree always agree.
// Method: a standard and a FIFO queue with their dead-letter queues, on a node with a tiny cache.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { chooser } from "../../../platform/testing/chooser.ts";
import { runSeed, sized } from "../../../platform/testing/sized.ts";
import { readInternalLocally } from "../../../replica/api/call.ts";
import { Queue, sections } from "../../../state/commands/queues/queue.ts";
import { type Json, redrive, TestQueues } from "../testing/harness.ts";

interface Modelled {
  readonly body: string;
  readonly group: string;
  /** In steps of the model's clock, which are far longer than the test runs. */
  due: number;
  receives: number;
  handle: string;
}

const stepSeconds = 450;
const receivesMax = 3;
const options = { cacheBytes: 256 << 10, flushBytes: 32 << 10 };

class Model {
  now = 0;
  messages: Modelled[] = [];
  private sent = 0;
  private readonly sqs: TestQueues;
  private readonly name: string;
  private readonly pick: (count: number) => number;

  constructor(sqs: TestQueues, name: string, pick: (count: number) => number) {
    this.sqs = sqs;
    this.name = name;
    this.pick = pick;
  }

  private get isFifo(): boolean {
    return this.name.endsWith(".fifo");
  }

  async send(): Promise<void> {
    const Entries = Array.from({ length: 1 + this.pick(10) }, (_, n) => {
      const body = `${this.sent++} `.padEnd(this.pick(4) === 0 ? 3000 : 20, "x");
      const [group, delay] = this.isFifo ? [`g${this.pick(12)}`, 0] : ["", this.pick(3)];
      this.messages.push({ body, group, due: this.now + delay, receives: 0, handle: "" });
      const ordered = { MessageGroupId: group, MessageDeduplicationId: `${this.sent}` };
      return {
        Id: `${n}`,
        MessageBody: body,
        ...(this.isFifo ? ordered : { DelaySeconds: Math.max(0, delay * stepSeconds - 1) }),
      };
    });
    expect((await this.sqs.on(this.name, "SendMessageBatch", { Entries })).Failed).toEqual([]);
  }

  /** A message of a FIFO queue also needs all earlier ones of its group to be due. */
  private get available(): Modelled[] {
    const blocked = new Set<string>();
    return this.messages.filter(({ due, group }) => {
      if (due > this.now && this.isFifo) blocked.add(group);
      return due <= this.now && !blocked.has(group);
    });
  }

  async receive(): Promise<void> {
    const MaxNumberOfMessages = 1 + this.pick(10);
    const steps = this.pick(3);
    const { available } = this;
    const VisibilityTimeout = Math.max(0, steps * stepSeconds - 1);
    const got = await this.sqs.receive(this.name, { MaxNumberOfMessages, VisibilityTimeout });
    const dead = await this.drainDead();
    for (const body of dead)
      expect(available.find((one) => one.body === body)?.receives).toBe(receivesMax);
    this.messages = this.messages.filter(({ body }) => !dead.includes(body));
    const left = this.available;
    if (dead.length === 0) expect(got.length).toBe(Math.min(MaxNumberOfMessages, left.length));
    for (const { Body, Attributes, ReceiptHandle } of got) {
      const at = left.findIndex(({ body }) => body === Body);
      const [message] = left.splice(at, 1);
      expect(at).toBeGreaterThanOrEqual(0);
      if (this.isFifo)
        expect(left.slice(0, at).map(({ group }) => group)).not.toContain(message.group);
      expect(Attributes.ApproximateReceiveCount).toBe(`${++message.receives}`);
      Object.assign(message, { due: this.now + steps, handle: ReceiptHandle });
    }
  }

  private async drainDead(): Promise<string[]> {
    const name = `dead-${this.name}`;
    const bodies: string[] = [];
    for (
      let got: Json[] = await this.sqs.receive(name);
      got.length > 0;
      got = await this.sqs.receive(name)
    ) {
      bodies.push(...got.map(({ Body }) => Body));
      await this.sqs.on(name, "DeleteMessageBatch", {
        Entries: got.map(({ ReceiptHandle }, n) => ({ Id: `${n}`, ReceiptHandle })),
      });
    }
    return bodies;
  }

  /** Deletes some received messages, or changes their timeouts. */
  async settle(deletes: boolean): Promise<void> {
    const received = this.messages.filter(({ handle }) => handle !== "");
    const chosen = received.filter(() => this.pick(received.length) < 6).slice(0, 10);
    if (chosen.length === 0) return;
    const steps = this.pick(3);
    const VisibilityTimeout = Math.max(0, steps * stepSeconds - 1);
    const Entries = chosen.map(({ handle }, n) => ({
      Id: `${n}`,
      ReceiptHandle: handle,
      VisibilityTimeout,
    }));
    const action = deletes ? "DeleteMessageBatch" : "ChangeMessageVisibilityBatch";
    const { Successful, Failed } = await this.sqs.on(this.name, action, { Entries });
    const valid = chosen.filter(({ due }) => !this.isFifo || due > this.now);
    const isLong = ({ Message }: Json): boolean => Message.includes("beyond the limit");
    const done: Modelled[] = Successful.map(({ Id }: Json) => chosen[Id]);
    expect(done.length + Failed.filter(isLong).length).toBe(valid.length);
    if (deletes) this.messages = this.messages.filter((one) => !done.includes(one));
    else for (const one of done) one.due = this.now + steps;
  }

  async check(): Promise<void> {
    const later = this.messages.filter(({ due }) => due > this.now);
    const inFlight = later.filter(({ receives }) => receives > 0).length;
    const all = this.messages.length;
    expect(await this.sqs.counts(this.name)).toEqual([
      all - later.length,
      inFlight,
      later.length - inFlight,
    ]);
    const sizes = await readInternalLocally(this.sqs.test.node.engine, (db) => {
      const { tree } = new Queue(db, this.name);
      const start = (section: number): number => tree.countBelow(section, Buffer.alloc(0));
      return Object.values(sections).map((one) => start(one + 1) - start(one));
    });
    const groups = new Set(this.messages.map(({ group }) => group)).size;
    const [, contents, states, fresh, received, ...rest] = sizes;
    expect([contents, states, fresh + received]).toEqual([all, all, all]);
    expect(rest).toEqual(this.isFifo ? [all, groups, rest[3], rest[2]] : [0, 0, 0, 0]);
  }
}

test.each(["plain", "ordered.fifo"])(
  "model: the queue %s agrees with it",
  { tags: "slow" },
  async (name) => {
    const random = chooser(runSeed());
    const pick = (count: number): number => Math.floor(random() * count);
    await using sqs = await new TestQueues().open(options);
    const kept = { MessageRetentionPeriod: "1209600" };
    await sqs.create(`dead-${name}`, kept);
    await sqs.create(name, { ...kept, ...redrive(`dead-${name}`, receivesMax) });
    const model = new Model(sqs, name, pick);
    for (let step = 1; step <= sized(600, 5000); step++) {
      const kind = pick(20);
      if (kind < 4) await model.send();
      else if (kind < 12) await model.receive();
      else if (kind < 17) await model.settle(kind < 15);
      else if (kind < 19) await sqs.pass(stepSeconds).then(() => model.now++);
      else await sqs.test.node.engine.evictAll();
      if (step % 250 === 0) {
        const crashed = sqs.disk.fork({ kind: "dropped" });
        await sqs.close();
        sqs.disk = crashed;
        await sqs.open(options);
      }
      await model.check();
    }
  },
);
