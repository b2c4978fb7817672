// Goal: an asynchronous server command is attributed to its own user, for as long as it runs.
// Method: two users run MIGRATE at once, and each connection attempt notes who owns its steps.
import { setImmediate as turn } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { followPromises } from "../../../platform/process/promise-owners.ts";
import { until } from "../../../platform/testing/wait.ts";
import { nameTag, workKind } from "../../../replica/api/activity.ts";
import { userTag } from "../../../replica/api/user-tag.ts";
import { FakeServer } from "../testing/fake.ts";

test("owners: a command keeps its user across each await, until it has replied", async () => {
  const server = new FakeServer();
  const { activity } = server.redis.engine;
  const ann = server.connect();
  const other = server.connect();
  other.send("acl setuser ann on nopass +@all ~*");
  await until(() => {
    other.settle();
    return ann.call("auth ann any") === "+OK\r\n";
  });
  ann.call("set a 1");
  onTestFinished(followPromises(activity));
  const during = new Map<string, number[]>();
  const afterwards: number[] = [];
  server.host.connect = async (host) => {
    for (let n = 0; n < 3; n++) await turn();
    during.set(host, [...activity.words]);
    void turn().then(() => afterwards.push(activity.words[0]));
    throw new Error("unreachable");
  };
  ann.send("migrate ann 1 a 0 100");
  other.send("migrate default 1 a 0 100");
  await until(() => {
    other.settle();
    return afterwards.length === 2;
  });
  for (const user of ["ann", "default"])
    expect(during.get(user)).toEqual([
      workKind.serverCommand,
      nameTag("migrate"),
      userTag(user) | 0,
    ]);
  expect(afterwards).toEqual([workKind.none, workKind.none]);
});
