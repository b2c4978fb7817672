// Goal: a password or an access key that was replaced or revoked never works again.
// Method: each start of a node is a new directory of users on the same replicated rows.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { UserDirectory } from "../../../state/acl/directory.ts";
import { parseFile } from "../acl-file.ts";
import { FakeUsers } from "../testing/users.ts";

const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();
const accepted = (users: UserDirectory): string[] =>
  ["a", "b", "c"].filter((word) => users.login("default", Buffer.from(word)) !== null);

async function start(rows: FakeUsers, how?: "require" | "requireAtStart", password = "") {
  const users = new UserDirectory(rows, { sha256 });
  if (how !== undefined) users[how](sha256(Buffer.from(password)));
  await users.storeRequired();
  return users;
}

test.each(["require", "requireAtStart"] as const)(
  "revocation: a start without requirepass keeps the newest password (%s)",
  async (how) => {
    const rows = new FakeUsers();
    await (await start(rows)).set("default", ["resetpass", ">a"]);
    expect(accepted(await start(rows, how, "b"))).toEqual(["b"]);
    expect(accepted(await start(rows))).toEqual(["b"]);
  },
);

test("revocation: a member with outdated settings cannot bring a password back", async () => {
  const rows = new FakeUsers();
  await start(rows, "requireAtStart", "a");
  expect((await start(rows, "requireAtStart", "b")).ignoresStartPassword).toBe(false);
  await (await start(rows)).configure(new Map(), "c");
  for (const old of ["a", "b"]) {
    const member = await start(rows, "requireAtStart", old);
    expect(accepted(member)).toEqual(["c"]);
    expect(member.ignoresStartPassword).toBe(true);
  }
});

test("revocation: the changed ACL file of a start does not end requirepass", async () => {
  const rows = new FakeUsers();
  await start(rows, "requireAtStart", "a");
  const users = await start(rows);
  const text = "user default on nopass +@all\n";
  users.lockUntilLoaded(text);
  await users.load(parseFile("acl", text, users.options, sha256).users, text);
  await start(rows, "requireAtStart", "a");
  expect(accepted(await start(rows))).toEqual(["a"]);
});

async function keysAfter(change: (users: UserDirectory) => Promise<unknown>): Promise<string[]> {
  const users = await start(new FakeUsers());
  for (const user of ["app", "other"]) {
    await users.set(user, ["on", ">a", "+@all"]);
    await users.addAccessKey({ id: user, user, secret: "secret", createdMs: 1 });
  }
  await change(users);
  return users.accessKeys.map(({ id }) => id);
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
    users.load(parseFile("acl", text, users.options, sha256).users, text);
  expect(await keysAfter(load)).toEqual(left);
});
