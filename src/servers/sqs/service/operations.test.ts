// Goal: the admin port gives a user no more access to queues than the SQS port does.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { TestQueues } from "../testing/harness.ts";

test("admin: the rules of the asking user apply to each queue operation", async () => {
  await using queues = await new TestQueues().open();
  await queues.create("q");
  const { users } = queues.test.node.engine;
  const { operations } = queues.service;
  await users.set("ann", ["on", ">secret", "~*", "+@all"]);
  const ann = { name: "ann", passwords: users.get("ann")?.passwords ?? [] };
  const asked = {
    queue: "q",
    count: 1,
    body: "b",
    group: "",
    token: "",
    attributes: {},
    destination: "",
    rate: 0,
    cancel: false,
  };
  expect(await operations.peek(ann, asked)).toEqual([]);
  for (const asker of [null, { ...ann, passwords: [] }, { ...ann, passwords: ["other"] }])
    await expect(operations.peek(asker, asked)).rejects.toThrow("QUEUE_FORBIDDEN");
  for (const rule of ["off", "resetkeys", "-@all"]) {
    await users.set("ann", ["on", "resetkeys", "~*", "+@all", rule]);
    for (const name of ["peek", "create", "send", "purge", "redrive"] as const)
      await expect(operations[name](ann, asked), `${name} ${rule}`).rejects.toThrow(
        "QUEUE_FORBIDDEN",
      );
  }
});
