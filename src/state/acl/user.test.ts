// Goal: a stored user means the same after a restart, and rules allow exactly what they say.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { digestOf } from "../../platform/testing/digest.ts";
import { sized } from "../../platform/testing/sized.ts";
import { Args } from "../commands/args.ts";
import type { CommandSpec } from "../commands/command.ts";
import { categories } from "../commands/command.ts";
import { commandNamed, withoutContainer } from "../commands/table.ts";
import { listedCommands } from "./catalog.ts";
import { denialOf } from "./refusal.ts";
import { mergeSelectors, User, withDigest } from "./user.ts";

function userWith(...rules: string[]): User {
  const user = new User("u");
  for (const rule of rules) expect(user.change(rule), rule).toBeNull();
  return user;
}

/** The reason why the user may not run the command; "" if it may. */
function refusal(user: User, line: string): string {
  const [name, ...words] = line.split(" ") as [string];
  const args = Args.of(...words);
  const spec = withoutContainer(commandNamed(name) as CommandSpec, args);
  const denial = denialOf(user, spec, args, 0);
  return denial === null ? "" : `${denial.reason} ${denial.at}`;
}

const sign = fc.constantFrom("+", "-");
const rule = fc.oneof(
  fc.tuple(sign, fc.constantFrom(...listedCommands)).map(([mark, { name }]) => mark + name),
  fc.tuple(sign, fc.constantFrom(...categories)).map(([mark, name]) => `${mark}@${name}`),
  fc.constantFrom("allkeys", "resetkeys", "~a*", "%R~b*", "%W~b*", "%R~*", "%W~*", "~[x]?"),
  fc.constantFrom("allchannels", "resetchannels", "&c", "&d*", "+select|0", "+@all", "-@all"),
  fc.constantFrom("on", "off", "nopass", "resetpass", `#${"ab".repeat(32)}`, "sanitize-payload"),
  fc.constantFrom("(~k +get)", "(+@read allkeys &*)", "()", "clearselectors", "reset"),
  // Their text would stand for other rules.
  fc.constantFrom("(~k))", "(~k) ~a +select|0)", "+select|0 ~a", "+select|0\nuser"),
);

test("user: the text of the rules creates the same user", async () => {
  await fc.assert(
    fc.property(fc.array(rule, { maxLength: 12 }), (rules) => {
      const user = new User("u");
      for (const each of rules) user.change(each);
      const again = User.parse("u", user.toString());
      expect(again).toEqual(Object.assign(new User("u"), { ...user }));
      expect(again?.toString()).toBe(user.toString());
      expect(again?.unrestricted).toBe(user.unrestricted);
    }),
    { numRuns: sized(200, 1000) },
  );
});

test("user: one selector must allow the whole command", () => {
  const user = userWith("+get", "~a*", "(+set ~b*)", "(+@read %R~c*)");
  for (const line of ["get a1", "set b1 x", "get c1", "mget c1 c2"])
    expect(refusal(user, line), line).toBe("");
  expect(refusal(user, "set a1 x")).toBe("key 0");
  expect(refusal(user, "get b1")).toBe("key 0");
  expect(refusal(user, "mget c1 a1")).toBe("key 1");
  expect(refusal(user, "append c1 x")).toBe("command -1");
});

test("user: reading and writing a key need different permissions", () => {
  const user = userWith("+@all", "%R~r*", "%W~w*");
  for (const line of ["get r", "copy r w", "set w x", "bitfield r get u8 0", "exists w", "del w"])
    expect(refusal(user, line), line).toBe("");
  for (const line of ["set r x", "get w", "set w x get", "getdel r", "bitfield r set u8 0 1"])
    expect(refusal(user, line), line).toBe("key 0");
});

test("user: an unrestricted user also runs commands of later versions", () => {
  expect(userWith("allkeys", "allchannels", "+@all").unrestricted).toBe(true);
  expect(userWith("allkeys", "allchannels", "+@all", "-get", "+get").unrestricted).toBe(true);
  const all = categories.map((name) => `+@${name}`);
  for (const rules of [["+@all", "-get"], ["+@all", "(~x)"], all])
    expect(userWith("allchannels", ...rules).unrestricted, String(rules)).toBe(false);
});

test("user: passwords are stored as digests, and invalid ones are refused", () => {
  const sha256 = () => Buffer.alloc(32, 0xab);
  const digest = "ab".repeat(32);
  expect(withDigest(">secret", sha256)).toBe(`#${digest}`);
  expect(withDigest("<secret", sha256)).toBe(`!${digest}`);
  const user = userWith("nopass", `#${digest}`, `#${digest}`);
  expect([user.nopass, user.passwords]).toEqual([false, [digest]]);
  expect(user.change(`#${digest.toUpperCase()}`)).toMatch(/lowercase/);
  expect(user.change(`!${digest}`)).toBeNull();
  expect(user.change(`!${digest}`)).toMatch(/does not exist/);
});

test("user: a selector may consist of several words", () => {
  expect(mergeSelectors(["on", "(~a", "+get)", "(+set)"])).toEqual({
    merged: ["on", "(~a +get)", "(+set)"],
    open: null,
  });
  expect(mergeSelectors(["(~a", "+get"]).open).toContain("(~a");
});

test("user: rules for missing commands and modules are accepted, and change nothing", () => {
  const user = userWith("+get", "-@cuckoo", "+@TopK", "+CF.ADD", "-vadd", "+hotkeys|get");
  expect(user).toEqual(userWith("+get"));
  for (const typo of ["-@blom", "-flushal"]) expect(user.change(typo)).toContain("Unknown command");
});

test.each([
  ["~a ~b %R~a %R~c %w~c", "~a ~b ~c resetchannels -@all"],
  ["~a %R~* %W~*", "~* resetchannels -@all"],
  ["+config|get +getset +CONFIG -get", "resetchannels -@all +getset +config -get"],
  ["+select|0 +select|A +select|0", "resetchannels -@all +select|a +select|0"],
  ["db=9 DB=2,01,2", "resetchannels db=1,2 -@all"],
  ["on nopass ~a &b db=1 +get (+get) reset", "resetchannels -@all"],
])("user: %j is stored as %j", (rules, text) => {
  expect(userWith(...rules.split(" ")).toString()).toBe(`off sanitize-payload ${text}`);
});

test.each([
  ["%RR~a", "Syntax error"],
  ["~a\tb", "Syntax error"],
  ["(~a))", "Syntax error"],
  ["((+get))", "Syntax error"],
  ["+select|", "Syntax error"],
  ["db=1,", "Syntax error"],
  ["db=-1", "out of range"],
  ["-select|0", "Unknown command"],
  ["+config|nothing", "Unknown command"],
  ["+config|get|x", "first-arg of a subcommand"],
  ["(allkeys %RW~*)", "Try 'resetkeys'"],
  ["(&* &a)", "Try 'resetchannels'"],
])("user: %j is refused, and changes nothing", (refused, reason) => {
  const user = new User("u");
  expect(user.change(refused)).toContain(reason);
  expect(user).toEqual(new User("u"));
});

test("user: the stored text and the refusals are frozen", () => {
  const starts = `on off nopass resetpass reset clearselectors skip-sanitize-payload allkeys
    resetkeys allchannels resetchannels alldbs resetdbs allcommands nocommands ~ %R~ %w~ %WR~ % &
    db= db=1, +select +select| -select +config -config|get +@read -@connection +vadd ( (~a (+get
    #${"ab".repeat(32)} !${"ab".repeat(32)}`.split(/\s+/);
  const digest = digestOf(300, ({ below, oneOf, text }) => {
    const user = new User("u", { openChannels: below(4) === 0 });
    return Array.from({ length: 12 }, () => [
      user.change(oneOf(starts) + text("aA0*|) ", below(3))),
      user.toString(),
      user.unrestricted,
      [...user.root.firstArguments.values()].map((words) => [...words]),
    ]);
  });
  expect(digest).toBe("11023177d6ee56c4");
});
