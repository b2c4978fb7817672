// Goal: a client with a local cache never keeps a stale value, whatever changes the keys.
// Method: random changes by another client. After each round, the values in the caches are compared
// with the server's.

import { afterAll, beforeAll, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { checkCaches } from "../support/caches.ts";
import { Server } from "../support/server.ts";

const server = new Server();
beforeAll(async () => void (await server.start()));
afterAll(async () => void (await server.stop()));

test("tracking: node-redis with its cache never returns a stale value", async () => {
  const reader = { port: server.port, readonly: false };
  await checkCaches([reader, reader], server.port, sized(30, 60));
});
