// Goal: a node that starts without knowing the users does not bring back those of an old ACL file.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { noAudit } from "../audit/event.ts";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { pause } from "../platform/testing/wait.ts";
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
  await pause(1000);
  expect(users.all.map((user) => user.name)).toEqual(expected);
});
