// Goal: a restart does not bring back a password that the group has replaced.
// Method: each start of a node is a new directory of users on the same replicated rows.
import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { UserDirectory } from "../../../state/acl/directory.ts";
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
