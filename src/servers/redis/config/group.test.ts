// Goal: a restart does not bring back a password or a user that the group has replaced.
// Method: each start of a node is a new directory of users on the same replicated rows.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { UserDirectory } from "../../../state/acl/directory.ts";
import { parseFile } from "../acl-file.ts";
import { FakeUsers } from "../testing/users.ts";

const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();

test("group settings: a replaced start password stays replaced, and a new one works", async () => {
  const rows = new FakeUsers();
  const start = (password: string): UserDirectory => {
    const users = new UserDirectory(rows, { sha256 });
    users.requireAtStart(sha256(Buffer.from(password)));
    return users;
  };
  const accepted = (users: UserDirectory): string[] =>
    ["a", "b", "c", "d"].filter((word) => users.login("default", Buffer.from(word)) !== null);
  await start("a").configure(new Map([["notify-keyspace-events", ""]]), "b");
  expect(accepted(start("a"))).toEqual(["b"]);
  await start("b").set("default", ["resetpass", ">c"]);
  expect(["a", "b", "d"].map((word) => accepted(start(word)))).toEqual([["c"], ["c"], ["d"]]);
  expect(start("a").configured).toEqual([["notify-keyspace-events", ""]]);
  expect(start("a").all.map(({ name }) => name)).toEqual(["default"]);
});

test("group settings: a password ends also for a node that alone was started with it", async () => {
  const rows = new FakeUsers();
  const leader = new UserDirectory(rows, { sha256 });
  leader.requireAtStart(sha256(Buffer.from("a")));
  for (const password of ["b", "c"]) await leader.configure(new Map(), password);
  const follower = new UserDirectory(rows, { sha256 });
  follower.requireAtStart(sha256(Buffer.from("b")));
  expect(follower.login("default", Buffer.from("b"))).toBe(null);
});

test("group settings: a node's outdated ACL file does not bring back a deleted user", async () => {
  const rows = new FakeUsers();
  const start = async (nodeId: string, ...names: string[]): Promise<string[]> => {
    const users = new UserDirectory(rows, { sha256 });
    const text = names.map((name) => `user ${name} on nopass\n`).join("");
    users.fileOwner = nodeId;
    if (users.lockUntilLoaded(text))
      await users.load(parseFile("acl", text, users.options, sha256).users, text);
    await users.noteFile(text);
    return users.all.map(({ name }) => name).filter((name) => name !== "default");
  };
  await start("one", "app", "old");
  await start("two", "app", "old");
  expect(await start("one", "app")).toEqual(["app"]);
  expect(await start("two", "app", "old")).toEqual(["app"]);
  // The operator returns to the first file on purpose.
  expect(await start("one", "app", "old")).toEqual(["app", "old"]);
});
