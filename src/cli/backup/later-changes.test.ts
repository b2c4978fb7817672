// Goal: a restore names what it has withheld, in text that is safe for a terminal.
import { expect, test } from "vitest";
import { laterChangeLines, readableChanges } from "./later-changes.ts";

const none = {
  disabledUsers: [],
  revokedPasswords: [],
  narrowedUsers: [],
  accessKeys: [],
  parameters: [],
  auditRules: [],
  returningPermissions: [],
};

test("later changes: nothing is printed if there are none", () => {
  expect([laterChangeLines(none), laterChangeLines(undefined)]).toEqual([[], []]);
  expect(readableChanges(undefined)).toEqual(none);
});

test("later changes: names are decoded and escaped, and only the text shortens a long list", () => {
  const disabledUsers = [Buffer.from("ünï").toString("latin1"), "a\x1b[2J"];
  const narrowedUsers = Array.from({ length: 25 }, (_, n) => `u${n}`);
  const changes = { ...none, disabledUsers, narrowedUsers };
  expect(laterChangeLines(changes)).toEqual([
    expect.stringMatching(/disabled: ünï, a\\x1b\[2J$/),
    expect.stringMatching(/narrower permissions: u0, .*, u19, 5 more$/),
  ]);
  expect(readableChanges(changes).narrowedUsers).toEqual(narrowedUsers);
});

test("later changes: the operator learns how to get in only if that is needed", () => {
  const textFor = (name: string) => laterChangeLines({ ...none, revokedPasswords: [name] }).join();
  expect(textFor("default")).toContain("a new requirepass");
  expect(textFor("app")).not.toContain("requirepass");
});
