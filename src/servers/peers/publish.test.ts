// Goal: the messages of another group reach every subscriber in order, however fast they arrive.
// @module-tag slow
import { expect, test, vi } from "vitest";
import { FakeServer } from "../redis/testing/fake.ts";
import type { PeerLink } from "./link.ts";
import { Publisher, publishService } from "./publish.ts";
import { PeerStream, type StreamEvents } from "./stream.ts";

/** Connects a publisher to `server`. Frames arrive at once, so they all fall into one tick. */
async function publisherTo(server: FakeServer): Promise<Publisher> {
  const end = (other: () => PeerStream): PeerStream => {
    const send = (type: number, _: number, ...parts: readonly Uint8Array[]) =>
      other().receive(type, Buffer.concat(parts));
    return new PeerStream({ send, forget: () => {} }, 1);
  };
  const near: PeerStream = end(() => far);
  const far: PeerStream = end(() => near);
  far.events = publishService(server.redis)(Buffer.alloc(0), far);
  const open = (_: number, __: Buffer, events: StreamEvents) => Object.assign(near, { events });
  const publisher = new Publisher(async () => ({ open }) as unknown as PeerLink);
  publisher.writable();
  await Promise.resolve();
  return publisher;
}

test("publish: a burst from another node takes turns, and loses no subscriber", async () => {
  const server = new FakeServer();
  server.redis.pubsub.stepsMax = 5_000_000;
  const turns = vi.spyOn(server.engine, "nextTurn").mockImplementation(async () => {
    await new Promise((resolve) => setImmediate(resolve));
    server.host.settle();
  });
  const crowd = Array.from({ length: 100 }, () => server.connect());
  for (const client of crowd) client.call("SUBSCRIBE busy");
  const publisher = await publisherTo(server);
  const messages = Array.from({ length: 1000 }, (_, n) => `#${n}`);
  for (const message of messages) publisher.send("busy", Buffer.from(message));
  for (const { value } of turns.mock.results) await value;
  server.host.settle();
  expect(crowd[99].transport.sent().match(/#\d+/g)).toEqual(messages);
});
