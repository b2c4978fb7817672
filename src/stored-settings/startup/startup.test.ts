// Goal: on a single node, every edit counts, but none brings back a revoked grant.
// Method: a real node is given the options of each start. Only its rows remember earlier ones.
// @module-tag virtual-time
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause } from "../../platform/testing/wait.ts";
import { parseFile } from "../../state/acl/file.ts";
import { laterRevocations } from "../restored.ts";
import {
  accepted,
  type Configuration,
  configSet,
  digestOf,
  fileOf,
  parameterOf,
  startWith,
} from "../testing/starts.ts";
import type { UserDirectory } from "../users.ts";
import { loadUsers } from "./load.ts";
import { labelsOf } from "./report.ts";

let node: TestNode;
let users: UserDirectory;

beforeEach(async () => {
  node = await openTestNode(new MemoryDisk());
  users = node.node.engine.users;
});
afterEach(() => node.node.close());

let started: Awaited<ReturnType<typeof startWith>>;

async function start(configuration: Configuration): Promise<string[]> {
  started = await startWith(node, configuration);
  return labelsOf(started.ignored);
}
const restore = () =>
  users.rows.commit(() => laterRevocations(users.rows.all, users.rows.all, users.host).changes);
const policy = "maxmemory-policy";

/** Writes rows in the older format, which has no history. */
function writeOld(rows: Record<string, string>) {
  const change = ([name, to]: [string, string]) => ({ name, from: users.rows.get(name), to });
  return users.update(() => ({ rows: Object.entries(rows).map(change) }));
}

// `a` is a start with the password a, `-` one without a password, and `=a` is CONFIG SET.
test.each([
  ["a =b a", "b"],
  ["a b -", "b"],
  ["a =b - a", "b"],
  ["a =b c", "c"],
  ["a b a", "a"],
  ["a =b =c b", "c"],
  ["a =b =c a b", "c"],
  ["a =b =a b", "a"],
  ["- =a =b - a", "b"],
  ["a =b c a", "c"],
  ["a =b c =b a", "b"],
  ["a =b b a", "b"],
])("startup options: %s leaves the password %s", async (steps, expected) => {
  for (const step of steps.split(" ")) {
    if (step.startsWith("=")) await configSet(node, "requirepass", step[1]);
    else await start(step === "-" ? {} : { password: step });
  }
  expect(accepted(node, ..."abc")).toBe(expected);
});

test.each([
  ["1 =2 1", "2"],
  ["1 =2 3", "3"],
  ["1 =2 -", "0"],
  ["- =2 -", "2"],
  ["1 =2 1 -", "0"],
  ["1 =2 =3 2 2 -", "0"],
  ["1 =2 =3 2", "3"],
  ["1 =0 =3 -", "0"],
  ["- =1 =2 - 1", "2"],
  ["1024 =2 1kb", "2"],
])("startup options: %s leaves maxmemory at %s", async (steps, expected) => {
  for (const step of steps.split(" ")) {
    if (step.startsWith("=")) await configSet(node, "maxmemory", step.slice(1));
    else await start(step === "-" ? {} : { parameters: { maxmemory: step } });
  }
  expect(parameterOf(node, "maxmemory")).toBe(expected);
});

test("startup options: a rewritten value is no edit when a flag stops hiding it", async () => {
  const flags = { password: "a", parameters: { [policy]: "volatile-ttl" } };
  const file = { password: "b", parameters: { [policy]: "allkeys-lru" } };
  const values = () => [accepted(node, ..."abcd"), parameterOf(node, policy)];
  const startup = await startWith(node, flags);
  await configSet(node, "requirepass", "b");
  await configSet(node, policy, "allkeys-lru");
  await startup.noteWritten(new Set(["requirepass", policy]), undefined);
  await configSet(node, "requirepass", "c");
  await configSet(node, policy, "noeviction");
  for (const configuration of [flags, file, file]) await start(configuration);
  expect(values()).toEqual(["c", "noeviction"]);
  await start({ password: "d" });
  await start(file);
  expect(values()).toEqual(["d", "noeviction"]);
});

test("startup options: thresholds follow the rule, and databases only grows", async () => {
  const name = "hash-max-listpack-entries";
  await start({ parameters: { [name]: "10", databases: "32" } });
  await node.node.engine.sharedSettings.set(new Map([[name, "20"]]));
  const outdated = await start({ parameters: { [name]: "10", databases: "20" } });
  expect(outdated).toEqual(["databases", name]);
  expect([parameterOf(node, name), parameterOf(node, "databases")]).toEqual(["20", "32"]);
  expect(await start({})).toEqual([]);
  expect([parameterOf(node, name), parameterOf(node, "databases")]).toEqual(["512", "32"]);
});

test("startup options: an option is reported while its value is not in effect", async () => {
  const parameters = { [policy]: "allkeys-lru", "notify-keyspace-events": "EKAn" };
  const startup = await startWith(node, {
    password: "a",
    users: ["default on nopass"],
    parameters,
  });
  expect(labelsOf(startup.ignored)).toEqual([]);
  expect(parameterOf(node, "notify-keyspace-events")).toBe("AKEn");
  await configSet(node, policy, "noeviction");
  await configSet(node, "requirepass", "b");
  expect(labelsOf(startup.ignored)).toEqual(["requirepass", policy]);
  startup.reread({ password: digestOf("b"), parameters: new Map([[policy, "noeviction"]]) });
  expect(labelsOf(startup.ignored)).toEqual([]);
});

test("startup options: an unchanged start writes nothing", async () => {
  const configuration = { password: "a", users: ["app on >x"], parameters: { maxmemory: "1gb" } };
  await start(configuration);
  await start(configuration);
  const { appliedIndex } = node.node.engine;
  await start(configuration);
  expect(node.node.engine.appliedIndex).toBe(appliedIndex);
});

test("startup options: only revocations of users without a line are forgotten", async () => {
  await start({ password: "a", users: ["leaver on >x"] });
  await users.delete(["leaver"]);
  await configSet(node, "requirepass", "b");
  const names = Array.from({ length: 700 }, (_, n) => `temporary${n}`);
  for (let round = 0; round < 12; round++) {
    const text = fileOf(names.map((name) => `${name}-${round} on >y`));
    const found = parseFile("", text, users.options, users.host.sha256).users;
    await users.update(() => ({ users: found }));
    await users.delete([...found.keys()]);
  }
  expect(users.rows.all.size).toBeLessThan(13_500);
  await start({ password: "b", users: [] });
  await start({ password: "a", users: ["leaver on >x"] });
  expect(accepted(node, "a", "b", "leaver x")).toBe("b");
});

test("ACL file: only edited lines change their users", async () => {
  const logins = ["leaver x", "app x", "app y", "guest x", "manual x"];
  await start({ users: ["leaver on >x", "app on >x +get"] });
  await users.delete(["leaver"]);
  await users.set("app", ["resetpass", ">y"]);
  await users.set("manual", ["on", ">x"]);
  const edited = ["# managed", `leaver  on #${digestOf("x")}`, "app on >x +set", "guest on >x"];
  expect(await start({ users: edited })).toEqual(["aclfile (line 2)", "aclfile (line 3)"]);
  expect(accepted(node, ...logins)).toBe("app y,guest x,manual x");
  expect(String(users.get("app"))).toContain("+set");
  await start({ users: ["app on >z +set"] });
  expect(accepted(node, ...logins, "app z")).toBe("manual x,app z");
});

test("ACL file: an unread line neither reopens nor enables what a command has closed", async () => {
  await start({ users: [] });
  await users.set("leaver", ["on", ">x"]);
  await users.set("leaver", ["off"]);
  await users.set("certified", ["on"]);
  await users.delete(["certified"]);
  await configSet(node, "requirepass", "a");
  const lines = [
    "default on nopass ~* &* +@all",
    "leaver on >x",
    "certified on",
    "guest on nopass",
  ];
  await start({ users: lines.map((line) => `${line} -keys`) });
  expect(accepted(node, "a", "any", "leaver x", "guest x")).toBe("a,guest x");
  expect(users.get("certified")).toBeUndefined();
});

test.each([
  ["off >x", "on", ""],
  ["on >x", "nopass", "app x"],
])("ACL file: the edited line %s ends a saved %s", async (line, rule, logins) => {
  await start({ users: [`app ${line}`] });
  await users.set("app", [rule]);
  await save(`app ${users.get("app")}`);
  await start({ users: [`app ${line} +get`] });
  expect(accepted(node, "app x", "app any")).toBe(logins);
});

test("ACL file: a change of acl-pubsub-default is no edit of the lines", async () => {
  await start({ users: ["leaver on >x"] });
  await users.delete(["leaver"]);
  await start({ users: ["leaver on >x"] });
  const parameters = { "acl-pubsub-default": "allchannels" };
  await start({ users: ["leaver on >x", "app on >x"], parameters });
  expect(accepted(node, "leaver x")).toBe("");
  expect(String(users.get("app"))).toContain("&*");
});

const save = (...lines: string[]) =>
  started.noteWritten(new Set(), { setting: "aclfile", text: fileOf(lines) });

test("ACL file: one that is put back after ACL SAVE is an edit, but revives nobody", async () => {
  await start({ users: ["leaver on >x"] });
  await users.delete(["leaver"]);
  await start({ users: ["leaver on >x"] });
  await users.set("added", ["on", ">x"]);
  await save("added on >x");
  for (const _ of ["first", "again"]) {
    const reported = await start({ users: ["# managed", "leaver on >x"] });
    expect(reported).toEqual(["aclfile (line 2)"]);
    expect(accepted(node, "leaver x", "added x")).toBe("");
  }
});

test("ACL file: a line that is removed after ACL SAVE deletes its user", async () => {
  await start({ users: [] });
  for (const name of ["one", "two"]) await users.set(name, ["on", ">x"]);
  await save("one on >x", "two on >x");
  await start({ users: ["one on >x"] });
  expect(accepted(node, "one x", "two x")).toBe("one x");
});

// The first line is `app on >x +get`. With `save`, the command is followed by ACL SAVE.
test.each([
  ["delete", "on >x +set", ""],
  ["delete", "on >x >z", ""],
  ["off", "on >x +set", ""],
  ["off", "on >z", ""],
  ["resetpass >y", "on >x >z", "z"],
  ["resetpass >y save", "on >x +set", "y"],
  [">y", "on >x +set", "xy"],
  [">y", "on >y", "y"],
  [">y >z save", "on >x >z +get", "xz"],
  ["+ping", "off >x", ""],
  ["+ping", "on", ""],
])(
  "ACL file: after %s, the edited line %s leaves the passwords %j",
  async (command, line, kept) => {
    await start({ users: ["app on >x +get"] });
    const rules = command.split(" ").filter((word) => word !== "save");
    await (command === "delete" ? users.delete(["app"]) : users.set("app", rules));
    if (command.endsWith("save")) await save(`app ${users.get("app")}`);
    await start({ users: [`app ${line}`] });
    expect([..."xyz"].filter((word) => accepted(node, `app ${word}`)).join("")).toBe(kept);
  },
);

test.each([
  [true, "a"],
  [false, "a,any"],
])("ACL file: with requirepass (%s), loading nopass admits %s", async (hasPassword, logins) => {
  await start({ password: "a" });
  if (!hasPassword) await start({});
  await load(["default on nopass +@all"]);
  expect(accepted(node, "a", "any")).toBe(logins);
});

async function load(lines: string[]): Promise<void> {
  const text = fileOf(lines);
  await loadUsers(users, parseFile("", text, users.options, users.host.sha256).users, text);
}

const templates = ["other on", "default on nopass", "default on", "default on >a"];

test.each(templates.flatMap((line) => [[line, "start"] as const, [line, "load"] as const]))(
  "ACL file: beside requirepass, a saved password is gone after the file %j and a %s",
  async (line, how) => {
    const configuration = { password: "a", users: [line] };
    const read = () => (how === "load" ? load([line]) : start(configuration));
    await start(configuration);
    await users.set("default", [">extra"]);
    await start(configuration);
    expect(accepted(node, "a", "extra", "any")).toBe("a,extra");
    await save(`default ${users.default}`);
    await read();
    expect(accepted(node, "a", "extra", "any")).toBe("a");
  },
);

test.each([...templates, "default on >c"])(
  "ACL file: requirepass takes over from a loaded password after the file %j",
  async (line) => {
    await start({ password: "a", users: [line] });
    await load(["default on >loaded"]);
    await start({ password: "a", users: [line] });
    expect(accepted(node, "a", "c", "loaded")).toBe("a");
  },
);

test("ACL file: requirepass takes over from a loaded password at the next ACL LOAD", async () => {
  await start({ password: "a", users: [] });
  await load(["default on >loaded"]);
  await load([]);
  expect(accepted(node, "a", "loaded")).toBe("a");
});

test("ACL file: beside requirepass, loading a line without nopass closes default", async () => {
  await start({ password: "a", users: [] });
  await users.set("default", ["nopass"]);
  await save(`default ${users.default}`);
  await load(["default on +@all"]);
  expect(accepted(node, "a", "any")).toBe("a");
});

test.each([...templates, "default off"])(
  "ACL file: requirepass outlasts loading %j, and the file's return",
  async (line) => {
    const configuration = { password: "a", users: ["default on >a"] };
    await start(configuration);
    await load([line]);
    expect(users.default.passwords).toEqual([digestOf("a")]);
    await start(configuration);
    expect(accepted(node, "a", "any")).toBe("a");
  },
);

test("ACL file: a revoked requirepass does not take over from a saved password", async () => {
  await start({ password: "a", users: [] });
  await configSet(node, "requirepass", "b");
  await save(`default ${users.default}`);
  expect(await start({ password: "a", users: [] })).toEqual(["requirepass"]);
  expect(accepted(node, "a", "b")).toBe("b");
  await save(`default ${users.default}`);
  await users.set("default", [">extra"]);
  await load([]);
  expect(accepted(node, "a", "b", "extra")).toBe("b,extra");
});

test("ACL file: one that is reverted after ACL LOAD is an edit", async () => {
  await start({ users: ["app on >x"] });
  const text = fileOf(["app on >y", "guest on >x"]);
  await loadUsers(users, parseFile("", text, users.options, users.host.sha256).users, text);
  await start({ users: ["app on >x"] });
  expect(accepted(node, "app x", "app y", "guest x")).toBe("app x");
});

const original = {
  password: "a",
  users: ["leaver on >x"],
  parameters: { [policy]: "allkeys-lru" },
};

test.each([
  ["stored", "b,app x", "noeviction"],
  ["startup", "b", "noeviction"],
] as const)(
  "restore: the first start asks, and keeps the %s side",
  async (prefer, logins, kept) => {
    await start(original);
    await start({ password: "b", users: ["app on >x"] });
    await restore();
    await expect(start(original)).rejects.toThrow(
      /RESTORE_SETTINGS_DIFFER. aclfile \(omits a user\)/,
    );
    for (const configuration of [{ ...original, prefer }, original]) {
      await start(configuration);
      expect([accepted(node, "a", "b", "leaver x", "app x"), parameterOf(node, policy)]).toEqual([
        logins,
        kept,
      ]);
    }
  },
);

test("restore: options that agree, and a known file, need no decision", async () => {
  await start(original);
  await users.delete(["leaver"]);
  await restore();
  expect(await start({ ...original, parameters: {} })).toEqual(["aclfile (line 1)"]);
  expect([accepted(node, "a", "leaver x"), parameterOf(node, policy)]).toEqual([
    "a",
    "allkeys-lru",
  ]);
});

test("restore: after a look without the configuration, an old one revives nothing", async () => {
  await start(original);
  await start({ password: "b", users: [], parameters: { [policy]: "volatile-ttl" } });
  await restore();
  await start({ parameters: { maxmemory: "0" } });
  await start(original);
  expect(accepted(node, "a", "b", "leaver x")).toBe("b");
  expect(parameterOf(node, policy)).toBe("volatile-ttl");
});

test("restore: a database that never had a password gets the configured one", async () => {
  await start({});
  await restore();
  await start({ password: "a", prefer: "stored" });
  expect(accepted(node, "a", "any")).toBe("a");
});

test.each([
  ["was open", "a", []],
  ["had removed that password", "a", ["a", ""]],
])("restore: with a configured password, a database that %s admits %s", async (_, logins, set) => {
  await users.set("default", ["-flushall"]);
  for (const password of set) await configSet(node, "requirepass", password);
  await restore();
  await start({ password: "a", prefer: "stored" });
  expect(accepted(node, "a", "any")).toBe(logins);
});

test.each([undefined, "stored", "startup"] as const)(
  "restore: a first password or ACL file that is added later is an edit, with prefer %s",
  async (prefer) => {
    await configSet(node, "requirepass", "a");
    await users.set("manual", ["on", ">x"]);
    await restore();
    await start({});
    await start({ password: "b", users: ["app on >x"], ...(prefer && { prefer }) });
    expect(accepted(node, "a", "b", "app x", "manual x")).toBe("b,app x,manual x");
  },
);

test("upgrade: the first start of a database from rc.4 changes no effective value", async () => {
  const name = "hash-max-listpack-entries";
  await node.node.engine.sharedSettings.set(new Map([[name, "20"]]));
  await writeOld({
    default: `on #${digestOf("c")} ~* &* +@all`,
    "replaced passwords": `${digestOf("b")} ${digestOf("a")}`,
    "acl file": digestOf(fileOf(original.users)),
    // A single node ignored these.
    "config maxmemory": "=1mb",
    "config maxmemory-policy": "=volatile-lru",
  });
  const parameters = { ...original.parameters, [name]: "10" };
  for (const lines of [["# edited", ...original.users], original.users]) {
    await start({ ...original, users: lines, parameters });
    expect(accepted(node, ..."abc", "leaver x")).toBe("c");
    const values = ["maxmemory", policy, name].map((one) => parameterOf(node, one));
    expect(values).toEqual(["0", "allkeys-lru", "20"]);
  }
});

test("startup options: unstored edits apply to their node, but lock its users", async () => {
  await start({ password: "a", users: ["leaver on >x"] });
  const refusal = vi.spyOn(users, "update").mockRejectedValue(new Error("the disk is full"));
  const failing = vi.fn();
  const edited = { password: "b", users: [], parameters: { maxmemory: "7" } };
  await startWith(node, edited, { failing });
  expect(failing.mock.calls[0][0]).toEqual(["requirepass", "aclfile (omits a user)", "maxmemory"]);
  expect([accepted(node, "a", "b", "leaver x"), parameterOf(node, "maxmemory")]).toEqual(["", "7"]);
  refusal.mockRestore();
  await pause(1000);
  expect([accepted(node, "a", "b", "leaver x"), users.isStored]).toEqual(["b", true]);
});

test("upgrade: what rc.5 has replaced stays revoked, and what it has saved is known", async () => {
  const short = (text: string): string => digestOf(text).slice(0, 24);
  await start({ password: "b", users: [] });
  await users.set("saved", ["on", ">x"]);
  const known = [["user saved", short(String(users.get("saved")))]];
  await writeOld({
    [`replaced value ${short(`requirepass\n${digestOf("a")}`)}`]: "1",
    [`replaced value ${short("password of leaver\non")}`]: "1",
    [`replaced value ${short("maxmemory\n7")}`]: "2",
    [`start with users ${users.history.nodeId}`]: JSON.stringify({ period: 3, options: [], known }),
  });
  await start({ password: "a", users: ["leaver on >x"], parameters: { maxmemory: "7" } });
  expect(started.ignored.map(({ isWithheld }) => isWithheld)).toEqual([true, true, true]);
  expect(accepted(node, "a", "b", "leaver x", "saved x")).toBe("b");
  expect(parameterOf(node, "maxmemory")).toBe("0");
});

test("revocations: no row that records them is mistaken for a user", async () => {
  await start({ password: "a", users: [] });
  await users.set("temporary", ["on", ">x"]);
  await users.delete(["temporary"]);
  expect([...users.storedRules.keys()]).toEqual(["default"]);
});

test("default: `requirepass` and a line can replace each other, and be rolled back", async () => {
  const versions = { a: { password: "a" }, b: { users: ["default on >b ~* +@all"] } };
  for (const name of ["a", "b", "a", "b", "a"] as const) {
    expect(await start(versions[name])).toEqual([]);
    expect(accepted(node, "a", "b")).toBe(name);
  }
});

test("default: one start without `requirepass` does not make it an edit", async () => {
  await start({ password: "a" });
  await users.set("default", [">b"]);
  await start({});
  await start({ password: "a" });
  expect(accepted(node, "a", "b")).toBe("a,b");
});

test("default: `requirepass` is reported while only the database disables the user", async () => {
  expect(await start({ password: "a", users: ["default off ~* +@all"] })).toEqual([]);
  expect(await start({ password: "a", users: [] })).toEqual(["requirepass"]);
  const [, , name, ...rules] = `${started.ignored[0].command}`.replace("PASSWORD", "a").split(" ");
  await users.set(name, rules);
  expect([started.ignored, accepted(node, "a")]).toEqual([[], "a"]);
});

// `open` and `closed` are starts with that default, and the rest are rules of ACL SETUSER.
test.each([
  ["open closed", "resetchannels -@all +get"],
  ["closed open", "&* -@all +get"],
  ["open -get closed", "resetchannels -@all -get"],
  ["open -get closed open", "&* -@all -get"],
  ["open resetchannels closed open", "resetchannels -@all +get"],
  ["closed &news open closed", "resetchannels &news -@all +get"],
  ["open closed +del open", "&* -@all +get +del"],
  ["closed +del -get open", "&* -@all +del -get"],
  ["closed &* closed", "&* -@all +get"],
])("acl-pubsub-default: %s leaves a line's user with %s", async (steps, expected) => {
  const values: Record<string, string> = { open: "allchannels", closed: "resetchannels" };
  for (const step of steps.split(" ")) {
    const parameters = { "acl-pubsub-default": values[step] };
    if (step in values) await start({ users: ["a on nopass +get"], parameters });
    else await users.set("a", [step]);
  }
  expect(String(users.get("a"))).toBe(`on nopass sanitize-payload ${expected}`);
});

test("acl-pubsub-default: an edit that follows the same CONFIG SET reaches the lines", async () => {
  const lines = ["a on >p +get"];
  await start({ users: lines, parameters: { "acl-pubsub-default": "allchannels" } });
  await configSet(node, "acl-pubsub-default", "resetchannels");
  expect(await start({ users: lines })).toEqual([]);
  expect(String(users.get("a"))).not.toContain("&*");
});

test("acl-pubsub-default: a line that lists channels never gets all of them", async () => {
  await start({ users: ["a on >p &news"], parameters: { "acl-pubsub-default": "allchannels" } });
  expect(String(users.get("a"))).toContain("resetchannels &news");
});

test.each([
  ["", "b"],
  [">c", "b"],
  [">b", "b"],
  [">b <b", "a"],
])("default: after `%s`, removing `requirepass` beside a line leaves %s", async (rules, left) => {
  const lines = ["default on >b ~* +@all"];
  await start({ password: "a", users: lines });
  for (const rule of rules.split(" ").filter(Boolean)) await users.set("default", [rule]);
  await start({ users: lines });
  expect(accepted(node, ..."abc")).toBe(left);
  await users.set("default", [">a"]);
  await start({ users: lines });
  expect(accepted(node, "a")).toBe("a");
});

test("default: removing `requirepass` beside `nopass` does not open the database", async () => {
  const lines = ["default on nopass ~* +@all"];
  await start({ password: "a", users: lines });
  await start({ users: lines });
  expect(accepted(node, "a", "any")).toBe("a");
});

test("default: `requirepass` yields to a line only if that could still work", async () => {
  const beside = (password: string) =>
    start({ password, passwordYields: true, users: ["default on >b ~* +@all"] });
  await beside("x");
  await beside("y");
  expect(accepted(node, ..."bxy")).toBe("b");
  await configSet(node, "requirepass", "c");
  await beside("y");
  expect(accepted(node, ..."bcy")).toBe("c");
  await beside("z");
  expect(accepted(node, ..."bcz")).toBe("z");
});

test("restore: a new `requirepass` works beside a line whose password is revoked", async () => {
  const lines = ["default on >b ~* +@all"];
  await start({ users: lines });
  const then = new Map(users.rows.all);
  await configSet(node, "requirepass", "c");
  const { changes } = laterRevocations(then, users.rows.all, users.host);
  await writeOld(Object.fromEntries(changes.map(({ name, to }) => [name, to])));
  await start({ password: "z", passwordYields: true, users: lines });
  expect(accepted(node, ..."bcz")).toBe("z");
});

test("report: a line is found by its number, whatever the bytes of its user's name", async () => {
  const name = Buffer.from("voilà").toString("latin1");
  await start({ users: [`${name} on >p`] });
  await users.set(name, ["+get"]);
  expect(labelsOf(started.ignored)).toEqual(["aclfile (line 1)"]);
});

test("report: ACL LOAD is not advised for a password that requirepass has replaced", async () => {
  const lines = ["default on >a +@all", "app on >p"];
  await start({ password: "a", users: lines });
  await users.set("app", ["+get"]);
  await start({ password: "b", users: lines });
  expect(started.ignored.map(({ label, command }) => [label, command?.slice(0, 8)])).toEqual([
    ["aclfile (line 1, which gives default a password beside requirepass)", undefined],
    ["aclfile (line 2)", "ACL LOAD"],
  ]);
});

test("restore: a line for a new user lets the operator in, and deletes no other user", async () => {
  await start({ password: "a" });
  await users.set("app", ["on", ">p"]);
  await users.set("default", ["off"]);
  await restore();
  await start({ password: "a", prefer: "stored" });
  await start({ password: "a", users: ["rescue on >r ~* +@all"] });
  expect(accepted(node, "a", "app p", "rescue r")).toBe("app p,rescue r");
});
