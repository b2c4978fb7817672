// Goal: subscribers of a node get the same keyspace notifications as in Redis 8.8, in the same
// order.
// Method: send the same random commands to both, pipelined and in transactions. A connection to
// each server receives all messages. A message that the test publishes marks the end of each batch.
// @module-tag redis8

import { afterAll, beforeAll, expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import type { Running } from "../support/peers.ts";
import { Server } from "../support/server.ts";
import { RawClient } from "./client.ts";
import { randomCommand } from "./generator.ts";
import { Choices, seeds } from "./random.ts";
import { startRedis } from "./redis.ts";
import { readTree } from "./wire.ts";

const batches = sized(200, 400);
const end = "end of the batch";

let server: Running;
let node: Server;

beforeAll(async () => {
  server = await startRedis();
  node = await new Server().start();
});

afterAll(async () => {
  await server?.stop();
  await node?.kill();
});

/** A client and the messages that its server publishes. */
class Observed {
  private readonly client: RawClient;
  private readonly subscriber: RawClient;
  private messages: string[] = [];

  constructor(client: RawClient, subscriber: RawClient) {
    this.client = client;
    this.subscriber = subscriber;
  }

  static async open(port: number, classes: string): Promise<Observed> {
    const client = await RawClient.open(port);
    const subscriber = await RawClient.open(port);
    await client.call("FLUSHALL");
    await client.call("CONFIG", "SET", "notify-keyspace-events", classes);
    await subscriber.call("PSUBSCRIBE", "*");
    return new Observed(client, subscriber);
  }

  async hasNoExpiries(): Promise<boolean> {
    return !/expires=[1-9]/.test(String(await this.client.call("INFO", "keyspace")));
  }

  /** Sends the commands together. @returns the messages, in order. */
  async run(commands: readonly (readonly Buffer[])[]): Promise<string[]> {
    const ended = new Promise<string[]>((resolve) => {
      this.subscriber.onMessage = (message) => {
        const tree = readTree(message);
        const parts = typeof tree === "string" ? [] : tree.items.slice(2).map(String);
        if (parts[0] === `$${end}`) resolve(this.messages.splice(0));
        else this.messages.push(parts.join(" "));
      };
    });
    await Promise.all(commands.map((args) => this.client.send(args)));
    await this.client.call("PUBLISH", end, "");
    return ended;
  }

  close(): void {
    this.client.close();
    this.subscriber.close();
  }
}

/**
 * False for a SORT that looks up keys named by the members of a set, which have no order, and for
 * XCLAIM and XAUTOCLAIM, for which Redis also reports "keymiss" if their arguments are not valid.
 */
function isComparable(args: readonly Buffer[]): boolean {
  const name = String(args[0]).toLowerCase();
  if (name === "xclaim" || name === "xautoclaim") return false;
  return !name.startsWith("sort") || !args.some((arg) => arg.includes("*"));
}

test.each(seeds(51, 52))("notifications: the same as in Redis, seed %i", async (seed) => {
  const choices = new Choices(seed);
  const ports = [server.port, node.port];
  const [redis, ours] = await Promise.all(ports.map((port) => Observed.open(port, "AKEmnocSTIV")));
  for (let n = 0; n < batches; n++) {
    const commands = choices.list(8, () => randomCommand(choices)).filter(isComparable);
    if (choices.once(3)) {
      commands.unshift([Buffer.from("MULTI")]);
      commands.push([Buffer.from("EXEC")]);
    }
    const [expected, found] = await Promise.all([redis?.run(commands), ours?.run(commands)]);
    const text = commands.map((args) => args.map((arg) => arg.toString("latin1")).join(" "));
    const at = expected?.findIndex((line, i) => line !== found?.[i]) ?? 0;
    const differing = at < 0 ? [] : [expected, found].map((all) => all?.slice(at, at + 4));
    expect(differing, `${text.join("\n")}\n${JSON.stringify(differing)}`).toEqual([]);
    expect(found?.length, text.join("\n")).toBe(expected?.length);
  }
  redis?.close();
  ours?.close();
});

const words = (line: string): Buffer[] => line.split(" ").map((word) => Buffer.from(word));

test.each([
  "KEA",
  "K$",
  "Eg$",
  "KEx",
  "Eh",
  "KA",
  "An",
  "AKn",
  "KExm",
  "Eo",
  "Kc",
  "Sh",
  "TIVA",
  "",
])("notifications: classes %j select the same events as in Redis", async (classes) => {
  const commands = [
    ...Array.from({ length: 100 }, (_, n) => words(`SET k${n % 60} v`)),
    ...[
      "SET a 1 PX 1",
      "HSET h f v",
      "RENAME k1 k2",
      "SET h v",
      "GET none",
      "SELECT 1",
      "SET a 1",
    ].map(words),
  ];
  const later = ["SELECT 0", "SETNX a 1", "DEL a", "SET a 1 PX 1"].map(words);
  const [expected, found] = await Promise.all(
    [server.port, node.port].map(async (port) => {
      const observed = await Observed.open(port, classes);
      const first = await observed.run(commands);
      // Every server deletes the expired key here, or has deleted it before.
      await pause(20);
      const second = await observed.run(later);
      await until(() => observed.hasNoExpiries());
      const third = await observed.run([]);
      observed.close();
      return [...first, ...second, ...third];
    }),
  );
  expect(found).toEqual(expected);
});

// Redis 8.8 writes these events into the reply, which RESP3 forbids.
test("notifications: a subscriber gets the events of its transaction after the reply", async () => {
  const client = await RawClient.open(node.port);
  const lines = ["HELLO 3", "CONFIG SET notify-keyspace-events EA", "DEL l", "PSUBSCRIBE __*"];
  for (const line of lines) await client.send(words(line));
  const sent = ["MULTI", "RPUSH l a b", "LMPOP 1 l LEFT", "EXEC", "PING", "PING"];
  const received = await Promise.all(sent.map((line) => client.send(words(line))));
  client.close();
  const push = (event: string): string => {
    const parts = ["pmessage", "__*", `__keyevent@0__:${event}`, "l"];
    return `>4\r\n${parts.map((part) => `$${part.length}\r\n${part}\r\n`).join("")}`;
  };
  expect(received.slice(3).map(String)).toEqual([
    "*2\r\n:2\r\n*2\r\n$1\r\nl\r\n*1\r\n$1\r\na\r\n",
    push("rpush"),
    push("lpop"),
  ]);
});
