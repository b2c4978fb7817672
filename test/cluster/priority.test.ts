// Goal: `replica-priority` works from the configuration and through CONFIG SET, clients see it, and
// an operator can find out why a cluster has no leader.
// Method: two real machines, of which the second has no vote, so etcd stays available.
// @module-tag salvage
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { Machine, newKek } from "../support/machines.ts";

test("priority: a node with 0 never leads", { timeout: 300_000 }, async () => {
  const kek = newKek();
  const a = new Machine({ kek, "cluster-enabled": "yes" });
  const b = new Machine({ kek, "slave-priority": 0 });
  await b.init().fails("replica-priority is 0");
  await a.init().says();
  onTestFinished(async () => void (await Promise.all([a.kill(), b.kill()])));
  await b.join(await a.token()).says();
  const isListedWith = (at: Machine, priority: number) =>
    until(async () =>
      (await at.call("SENTINEL", "REPLICAS", "m")).includes(`slave-priority,${priority},`),
    );
  await isListedWith(a, 0);
  expect(await b.call("CONFIG", "GET", "replica-priority")).toBe("replica-priority,0");
  expect(await b.call("INFO", "replication")).toContain("slave_priority:0");
  await expect(a.callOnce("CONFIG", "SET", "replica-priority", "0")).rejects.toThrow(
    "no other running node",
  );
  await expect(b.callOnce("SENTINEL", "FAILOVER", "m")).rejects.toThrow("no other node");

  await b.call("CONFIG", "SET", "slave-priority", "7");
  await isListedWith(a, 7);
  await a.call("CONFIG", "SET", "replica-priority", "0");
  await until(async () => (await b.call("ROLE")).startsWith("master"));
  await a.call("SET", "k", "v");

  await b.stop();
  b.start("serve");
  for (const one of [a, b]) {
    let output = "";
    const explains = async (): Promise<boolean> => {
      ({ output } = await one.run("health"));
      return output.includes("have replica-priority 0");
    };
    await until(explains, () => output + one.process.output);
  }
  await b.stop();
  b.start("serve", "--replica-priority", "1");
  expect(await a.call("GET", "k")).toBe("v");
});
