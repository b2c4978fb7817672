// Goal: commands report the same keyspace events as Redis 8.8, in the same order and with the same
// classes.
// Method: send the same random commands to Redis and to the oracle. A connection receives the
// events of Redis. A message that the test publishes ends the events of each command.
// @module-tag redis8

import { afterAll, beforeAll, expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { RespWriter } from "../../src/resp/writer.ts";
import { Args } from "../../src/state/commands/args.ts";
import { runCommand } from "../../src/state/commands/dispatch.ts";
import { commandNamed } from "../../src/state/commands/table.ts";
import { OracleKeyspace } from "../../src/state/commands/testing/oracle.ts";
import type { Running } from "../support/peers.ts";
import { RawClient } from "./client.ts";
import { randomCommand } from "./generator.ts";
import { Choices } from "./random.ts";
import { startRedis } from "./redis.ts";
import { readTree } from "./wire.ts";

const commandCount = sized(800, 4000);
const pattern = "__keyevent@*__:*";
const end = "__keyevent@0__:end";

let server: Running;
let redis: RawClient;
let subscriber: RawClient;

beforeAll(async () => {
  server = await startRedis();
  redis = await RawClient.open(server.port);
  subscriber = await RawClient.open(server.port);
  await subscriber.call("PSUBSCRIBE", pattern);
});

afterAll(async () => {
  subscriber?.close();
  redis?.close();
  await server?.stop();
});

/** The events of the last command: database, event and key. */
function eventsOfRedis(): Promise<string[]> {
  return new Promise((resolve) => {
    const events: string[] = [];
    subscriber.onMessage = (message) => {
      const tree = readTree(message);
      const parts = typeof tree === "string" ? [] : tree.items.map((item) => String(item).slice(1));
      const [, , channel = "", key] = parts;
      const [, database, event] = /@(\d+)__:(.*)/.exec(channel) ?? [];
      if (channel === end) resolve(events);
      else events.push(`${database} ${event} ${key}`);
    };
  });
}

// A: all classes except key misses.
test.each(["A", "g", "$", "h", "l", "s", "z"])(
  "events: the same as in Redis, class %s",
  async (type) => {
    await redis.call("FLUSHALL");
    await redis.call("CONFIG", "SET", "notify-keyspace-events", `E${type}`);
    const oracle = new OracleKeyspace();
    const choices = new Choices(type.charCodeAt(0));
    for (let n = 0; n < commandCount; n++) {
      const args = randomCommand(choices);
      const expected = eventsOfRedis();
      await Promise.all([redis.send(args), redis.call("PUBLISH", end, "")]);
      oracle.events = [];
      oracle.nowMs = Date.now();
      const spec = commandNamed(String(args[0]));
      if (spec === undefined) throw new Error(`no command ${args[0]}`);
      const context = { keyspace: oracle, db: oracle.database(0) };
      runCommand(spec, context, Args.of(...args.slice(1)), new RespWriter());
      const found = oracle.events.filter((event) => type === "A" || event.startsWith(type));
      expect(
        found.map((event) => event.slice(2)),
        args.join(" "),
      ).toEqual(await expected);
    }
  },
);
