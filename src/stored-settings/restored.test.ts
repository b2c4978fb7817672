// Goal: a restore takes over what was revoked later, nothing that was granted later, and says so.
import { expect, test } from "vitest";
import { nodePrimitives } from "../platform/crypto/node.ts";
import { type LaterChanges, laterRevocations } from "./restored.ts";
import { UserDirectory } from "./users.ts";

function directoryOf(all: Map<string, string>): UserDirectory {
  const shared = {
    all,
    onChange(_name: string) {},
    async change(changes: readonly { name: string; from: string; to: string }[]) {
      expect(changes.filter(({ name, from }) => (all.get(name) ?? "") !== from)).toEqual([]);
      for (const { name, to } of changes) {
        if (to === "") all.delete(name);
        else all.set(name, to);
        shared.onChange(name);
      }
      return true;
    },
  };
  return new UserDirectory(shared, nodePrimitives);
}

/** Runs steps of the forms `del USER`, `config NAME VALUE`, `key ID` and `USER RULE…`. */
async function run(users: UserDirectory, steps: string): Promise<void> {
  for (const step of steps.split("; ")) {
    const [first, ...words] = step.split(" ");
    const [name, value] = words;
    if (first === "del") await users.delete(words);
    else if (first === "config") await users.configure(new Map([[name, value]]));
    else if (first !== "key") await users.set(first, words);
    else if (users.accessKeys.get(name)) await users.accessKeys.delete(name);
    else await users.accessKeys.add({ id: name, user: "u", secret: "s", createdMs: 1 });
  }
}

async function restoredAfter(before: string, later: string) {
  const live = directoryOf(new Map());
  await run(live, before);
  const users = directoryOf(new Map(live.rows.all));
  await run(live, later);
  const { changes, summary } = laterRevocations(users.rows.all, live.rows.all, nodePrimitives);
  await users.rows.commit(() => changes);
  const named = Object.entries(summary).filter(([, names]) => names.length > 0);
  return { users, summary: Object.fromEntries(named) };
}

const u = "u on >p >q ~app:* +get +set";

test.each<[string, string, string, Partial<LaterChanges>]>([
  [u, "other on >p", "p,q", {}],
  [u, "u >new +del", "p,q", {}],
  [u, "u off; u on", "p,q", {}],
  [u, "u <p", "q", { revokedPasswords: ["u"] }],
  [u, "u resetpass >new", "", { revokedPasswords: ["u"] }],
  [u, "u resetpass >new; u nopass", "", { revokedPasswords: ["u"] }],
  [u, "u off", "", { disabledUsers: ["u"] }],
  [u, "del u", "", { disabledUsers: ["u"] }],
  [u, "del u; u on >new ~app:* +get +set", "", { revokedPasswords: ["u"] }],
  ["u on nopass", "u >new", "", { revokedPasswords: ["u"] }],
  ["u on nopass", "u +get", "p,q,new", {}],
  ["u off >p", "u on", "", {}],
  [u, "u -set", "p,q", { narrowedUsers: ["u"] }],
  [u, "u -set +del", "p,q", { returningPermissions: ["u"] }],
])("after `%s`, a later `%s` leaves the logins [%s]", async (before, later, logins, expected) => {
  const { users, summary } = await restoredAfter(before, later);
  const working = ["p", "q", "new"].filter((one) => users.login("u", Buffer.from(one)));
  expect({ logins: working.join(), summary }).toEqual({ logins, summary: expected });
  expect(users.get("other")).toBeUndefined();
  expect(String(users.get("u"))).not.toContain("+del");
  expect(String(users.get("u")).includes("+set")).toBe(before === u && later !== "u -set");
});

test("a database that was open at the restored time stays closed", async () => {
  const { users, summary } = await restoredAfter(u, "default >secret");
  expect(summary).toEqual({ revokedPasswords: ["default"] });
  expect([users.isOpen, users.login("default", Buffer.from("secret"))]).toEqual([false, null]);
});

test("one command undoes the deletion of a user", async () => {
  const { users } = await restoredAfter(u, "del u");
  await run(users, "u on");
  expect(users.login("u", Buffer.from("p"))).not.toBeNull();
});

test("a revocation from before the restored time stays, although it was undone later", async () => {
  const { users } = await restoredAfter("u on >p; del u", "u on >p");
  expect(users.history.isRevoked(["password of u", "on"])).toBe(true);
  expect(users.history.isRevoked(["password of other", "on"])).toBe(false);
});

test("revocations that an earlier release has recorded later are taken over", async () => {
  const users = directoryOf(new Map());
  const row = `replaced value ${users.history.digestOf("password of u\nq")}`;
  const last = new Map([
    [row, "1"],
    ["replaced passwords", "p"],
  ]);
  await users.rows.commit(() => laterRevocations(users.rows.all, last, nodePrimitives).changes);
  expect(users.history.isRevoked(["password of u", "q"])).toBe(true);
  expect(users.history.isRevoked(["requirepass", "p"])).toBe(true);
  expect(users.history.isRevoked(["requirepass", "q"])).toBe(false);
});

test("deleted access keys stay deleted, and later ones are not added", async () => {
  const { users, summary } = await restoredAfter(`${u}; key A; key B`, "key A; key C");
  expect(users.accessKeys.all.map(({ id }) => id)).toEqual(["B"]);
  expect(summary).toEqual({ accessKeys: ["A"] });
});

test("audit rules are only ever added and extended", async () => {
  const { users, summary } = await restoredAfter(
    "audit:a ~x; audit:b ~x; audit:c ~x",
    "audit:a resetkeys ~y; del audit:b; audit:d ~z",
  );
  const keysOf = (name: string) => users.auditRules.keysOf(name)?.map(({ text }) => text);
  expect(["a", "b", "c", "d"].map(keysOf)).toEqual([["x", "y"], ["x"], ["x"], ["z"]]);
  expect(summary).toEqual({ auditRules: ["audit:a", "audit:d"] });
});

test.each([
  ["maxmemory", "100", "200", "200"],
  ["maxmemory", "100", "0", "0"],
  ["maxmemory", "200", "100", "200"],
  ["maxmemory-policy", "allkeys-lru", "noeviction", "noeviction"],
  ["maxmemory-policy", "noeviction", "allkeys-lru", "noeviction"],
  ["protected-mode", "no", "yes", "yes"],
  ["protected-mode", "yes", "no", "yes"],
  ["timeout", "1", "2", "1"],
])("%s %s, and later %s, is restored as %s", async (name, before, later, expected) => {
  const { users, summary } = await restoredAfter(
    `config ${name} ${before}`,
    `config ${name} ${later}`,
  );
  expect(users.parameters.stored(name)).toBe(expected);
  expect(summary).toEqual(expected === before ? {} : { parameters: [name] });
});
