// Goal: a script can do only what its user may do when the entry is applied, even if the user was
// changed or deleted after the entry was proposed.
import { expect, test } from "vitest";
import { userRules } from "../commands/server/user-rules.ts";
import { command, commandOf, Rig } from "./testing/rig.ts";

const source = "return redis.pcall('get', 'b')";
const byAnn = commandOf("ann", 0, "eval", source, "0");
const cannot = "-ERR ACL failure in script:";
const noKey = `${cannot} No permissions to access a key`;
const setUser = (...words: string[]) => {
  return { code: userRules.code, database: 0, args: words.map((word) => Buffer.from(word)) };
};
const open = "on ~b +@all";
const closed = "on ~a +@all";

test("permissions of scripts: the rules count that the user has when the entry is applied", () => {
  const rig = new Rig();
  const rules = (from: string, to: string) => setUser("ann", from, to);
  rig.batch(1, command(0, "set", "b", "1"), rules("", closed));
  expect(rig.replies(2, byAnn, rules(closed, open), byAnn)).toEqual([noKey, "OK", '"1"']);
  const transaction = { watches: [], commands: [byAnn, command(0, "eval", source, "0")] };
  expect(rig.replies(3, rules(open, closed), transaction)).toEqual(["OK", noKey, '"1"']);
  expect(rig.replies(4, rules(closed, ""), byAnn)[1]).toBe(
    `${cannot} User ann has no permissions to run the 'get' command`,
  );
  expect(rig.sink.denials).toEqual(["ann key b", "ann key b", "ann command get"]);
});

test("permissions of scripts: a user with an empty name is a user", () => {
  const rig = new Rig();
  rig.batch(1, setUser("", "", closed));
  expect(rig.replies(2, commandOf("", 0, "eval", source, "0"))).toEqual([noKey]);
});

test("permissions of scripts: every command that Redis has can be asked for", () => {
  const rig = new Rig();
  rig.batch(1, setUser("ann", "", "on ~* &* +@all -config|get"));
  const names = "acl asking auth bgsave client config debug exec hello multi psync quit role sync";
  const words = [...names.split(" "), "ping", "replconf", "watch"];
  const check = `local t = {} for _, name in ipairs(ARGV) do
    t[#t + 1] = redis.acl_check_cmd(name) and 1 or 0 end
    t[#t + 1] = redis.acl_check_cmd('CONFIG', 'GET', 'dir') and 1 or 0 return t`;
  const call = commandOf("ann", 0, "eval", check, "0", ...words);
  expect(rig.replies(2, call)).toEqual([`[${[...words.map(() => "1"), "0"].join(" ")}]`]);
});
