// Goal: with the HAProxy configuration of the guide, no new client reaches a node that is closing.
// Method: during a rolling restart, clients connect for each increment of one counter.
// @module-tag etcd
// @module-tag haproxy
// @module-tag openssl
import { expect, onTestFinished, test } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import { Client } from "../support/resp.ts";
import { temporaryFolder } from "../support/server.ts";
import { servers, user } from "./site.ts";
import { StrongroomSite } from "./strongroom.ts";

test("load balancer: a rolling restart fails no connection and no write", async () => {
  const site = new StrongroomSite(temporaryFolder());
  onTestFinished(() => site.close());
  await site.start();
  const errors: unknown[] = [];
  let acknowledged = 0;
  let isOver = false;
  const write = async (): Promise<void> => {
    const client = await Client.open(site.address);
    try {
      await client.call("AUTH", user.name, user.password);
      await client.call("INCR", "counter");
      acknowledged++;
    } finally {
      client.close();
    }
  };
  const writers = [1, 2, 3].map(async () => {
    while (!isOver) {
      await write().catch((error) => errors.push(error));
      await pause(50);
    }
  });
  for (const _ of servers) await site.restart();
  isOver = true;
  await Promise.all(writers);
  expect(errors).toEqual([]);
  expect(acknowledged).toBeGreaterThan(30);
  expect(await site.call(0, "GET", "counter")).toBe(String(acknowledged));
});
