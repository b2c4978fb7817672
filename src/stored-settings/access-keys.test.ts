// Goal: an access key that was revoked never works again.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { FakeUsers } from "../servers/redis/testing/users.ts";
import { parseFile } from "../state/acl/file.ts";
import { loadUsers } from "./startup/load.ts";
import { UserDirectory } from "./users.ts";

const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();

async function keysAfter(change: (users: UserDirectory) => Promise<unknown>): Promise<string[]> {
  const users = new UserDirectory(new FakeUsers(), { sha256 });
  for (const user of ["app", "other"]) {
    await users.set(user, ["on", ">a", "+@all"]);
    await users.accessKeys.add({ id: user, user, secret: "secret", createdMs: 1 });
  }
  await change(users);
  return users.accessKeys.all.map(({ id }) => id);
}

test.each([
  ["reset", ["other"]],
  ["RESET on >a +@all", ["other"]],
  ["resetpass >b", ["other"]],
  [">b <a resetkeys", ["app", "other"]],
  ["off", ["app", "other"]],
])("revocation: ACL SETUSER %s leaves the access keys of %j", async (rules, left) => {
  expect(await keysAfter((users) => users.set("app", rules.split(" ")))).toEqual(left);
});

test.each([
  ["reset", ["other"]],
  ["on >b +@all", ["other"]],
  ["on >a >b +@read", ["app", "other"]],
])("revocation: an ACL file with %s leaves the access keys of %j", async (rules, left) => {
  const text = `user app ${rules}\nuser other on >a +@all\n`;
  const load = (users: UserDirectory) =>
    loadUsers(users, parseFile("acl", text, users.options, sha256).users, text);
  expect(await keysAfter(load)).toEqual(left);
});
