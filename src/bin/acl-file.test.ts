// Goal: a node that starts without knowing the users does not bring back those of an old ACL file.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { noAudit } from "../audit/event.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { pause } from "../platform/testing/wait.ts";
import { storedPasswords } from "../servers/redis/config/options.ts";
import { FakeUsers } from "../servers/redis/testing/users.ts";
import { UserDirectory } from "../state/acl/directory.ts";
import { loadUsers } from "./acl-file.ts";

function start(users: UserDirectory, text: string): Promise<void> {
  const node = { engine: { users }, cluster: null };
  const settings = { file: { parameters: new Map(), users: text } };
  const logs = { logger: { info() {}, warn() {} } as never, audit: noAudit };
  return loadUsers(node as never, settings as never, undefined, logs);
}

test.each([
  ["leaver", ["default"]],
  ["joiner", ["default", "joiner"]],
])("ACL file: one with the user %s waits for the current users", async (name, expected) => {
  const current = new FakeUsers();
  const group = new UserDirectory(current, nodePrimitives);
  await start(group, "user leaver on\n");
  await group.delete(["leaver"]);
  const empty = { all: new Map(), change: async () => false, onChange() {} };
  const users = new UserDirectory(empty, nodePrimitives);
  users.isKnown = false;
  await start(users, `user ${name} on\n`);
  users.use(current);
  users.markKnown();
  await users.becomesKnown;
  expect(users.all.map((user) => user.name)).toEqual(expected);
});

test.each([
  ["nopass", 1],
  [">secret", 0],
])("stored passwords: a node checks them once it knows the users (%s)", async (rule, stops) => {
  const users = new UserDirectory(new FakeUsers(), nodePrimitives);
  users.isKnown = false;
  const engine = { users, shutdown: vi.fn() };
  const file = { parameters: new Map(), users: "", passwordDigest: storedPasswords };
  const logs = { logger: { error() {} } as never, audit: noAudit };
  await loadUsers({ engine } as never, { file } as never, undefined, logs);
  await users.set("default", [rule]);
  users.markKnown();
  await pause(1);
  expect(engine.shutdown).toHaveBeenCalledTimes(stops);
});
