// Goal: ChangeUser applies only to the user that its caller has seen, and loses nothing else.
// Method: its handlers on a real node in memory. test/console has a cluster.
// @module-tag virtual-time
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, onTestFinished, test } from "vitest";
import type { AuditEvent } from "../../../audit/event.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { openTestNode } from "../../../node/testing/harness.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { ChangeUserRequestSchema } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import { commands } from "../../../state/commands/table.ts";
import { nodeHost } from "../../net/host.ts";
import { RedisServer } from "../../redis/server/server.ts";
import { changeInAllGroups, changeOwnUser } from "./users.ts";

const key = { id: "KEY", user: "u", secret: "secret", createdMs: 1 };
const rules = (text: string) => ({ rules: Buffer.from(text) });

async function open() {
  const { node } = await openTestNode(new MemoryDisk());
  const host = nodeHost((error) => expect.unreachable(String(error)));
  const server = new RedisServer({ engine: node.engine, host, commands, settings: {} });
  onTestFinished(() => node.close());
  onTestFinished(() => server.close());
  const { users } = server;
  for (const name of ["root", "u"]) await users.set(name, ["on", ">secret", "~*", "+@all"]);
  const user = { name: "root", passwords: users.get("root")?.passwords ?? [] };
  const actor = { isOperator: false, user, address: "127.0.0.1:1" };
  const audited: AuditEvent[] = [];
  const seen = () => [{ group: 0, version: users.versionOf("u") }];
  const change = (asked: MessageInitShape<typeof ChangeUserRequestSchema>, expected = seen()) => {
    const request = create(ChangeUserRequestSchema, asked);
    Object.assign(request, { name: Buffer.from("u"), expected });
    return changeOwnUser(server, { actor }, request, (event) => audited.push(event));
  };
  return { users, audited, seen, change };
}

test("users: a revocation that precedes the change in the log is never undone", async () => {
  const { users, change } = await open();
  // It has been proposed but not applied, so the user still has the version that was seen.
  const revoking = users.set("u", ["-del"]);
  await expect(change(rules("+@all"))).rejects.toThrow("DATA_CHANGED");
  await revoking;
  expect(String(users.get("u"))).toMatch(/\+@all -del$/);
  const again = users.set("u", ["-get"]);
  await expect(change({ delete: true })).rejects.toThrow("DATA_CHANGED");
  await again;
});

test("users: a concurrent change of another user is no conflict", async () => {
  const { users, change, audited } = await open();
  await Promise.all([users.set("other", ["on", "resetpass"]), change(rules("-del"))]);
  expect(String(users.get("u"))).toMatch(/-del$/);
  expect(audited).toMatchObject([{ what: "acl|setuser", user: "root", subject: "user u" }]);
});

test("users: nothing is overwritten or recreated, even by an identical user", async () => {
  const { users, change, seen } = await open();
  await expect(change(rules("off"), [])).rejects.toThrow("already exists");
  const before = seen();
  await users.delete(["u"]);
  await expect(change(rules("off"), before)).rejects.toThrow("has been deleted");
  await change(rules("off"), [{ group: 1, version: "of another group" }]);
  expect(users.get("u")).toBeUndefined();
  await change({ ...rules("on ~* +@all"), password: Buffer.from("secret") }, []);
  await expect(change({ delete: true }, before)).rejects.toThrow("has been changed");
});

test("users: access keys outlive a new password, unless they are revoked", async () => {
  const { users, change } = await open();
  await users.accessKeys.add(key);
  await change({ password: Buffer.from("new one") });
  expect(users.login("u", Buffer.from("secret"))).toBeNull();
  expect(users.login("u", Buffer.from("new one"))).not.toBeNull();
  await expect(change(rules("reset"))).rejects.toThrow("USER_REFUSED");
  expect(users.accessKeys.all).toEqual([key]);
  await change({ revokeAccessKeys: true });
  expect(users.accessKeys.all).toEqual([]);
});

test.each(["acl|list", "acl|setuser"])("users: a change requires %s", async (command) => {
  const { users, change } = await open();
  await users.set("root", [`-${command}`]);
  await expect(change(rules("off"))).rejects.toThrow("DATA_FORBIDDEN");
});

test("users: no group changes if one refuses, and a later failure names the groups", async () => {
  const changed: number[] = [];
  const failingAt = (step: "check" | "write") => async (group: number, isCheck: boolean) => {
    if (group === 0 && isCheck === (step === "check")) throw new StrongroomError("DATA_CHANGED");
    if (!isCheck) changed.push(group);
  };
  await expect(changeInAllGroups([1, 0], failingAt("check"))).rejects.toThrow("DATA_CHANGED");
  expect(changed).toEqual([]);
  const partial = /USER_CHANGE_PARTIAL.*reached group 1/;
  await expect(changeInAllGroups([1, 0], failingAt("write"))).rejects.toThrow(partial);
});
