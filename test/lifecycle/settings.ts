/**
 * The values that are both startup options and stored with the data. The operator changes them by
 * commands, and the files of all machines stay one change behind. A node thus starts either with
 * the same outdated files as before, or with an edit that has arrived too late. Neither may have an
 * effect, so the database always has the latest values.
 * @module
 */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, writeFileSync } from "node:fs";
import type { Cluster, Node } from "./cluster.ts";
import type { Operator } from "./operator.ts";
import { marker } from "./site.ts";

/** Without `maxmemory`, none of them evicts a key. */
const policies = ["volatile-lru", "volatile-ttl", "volatile-random", "volatile-lfu"];
export const permissions = [`~${marker}:*`, "+@all", "-@dangerous"];

/** For the first start after a restore or a promotion, which outdated files would prevent. */
export const preferStored = { "prefer-settings": "stored" };

/** The values after this many changes. Each change replaces the user `guest` with another one. */
function valuesAfter({ passwords }: Cluster, changes: number) {
  const parameters = {
    "maxmemory-policy": policies[changes % policies.length],
    "hash-max-listpack-entries": String(100 + changes),
  };
  return { password: passwords.at(-1 - changes) as string, guest: `guest-${changes}`, parameters };
}

const latestValues = (cluster: Cluster) => valuesAfter(cluster, cluster.passwords.length - 1);

/** The lines for a configuration file. Writes the ACL file that they name. */
export function outdatedSettings(cluster: Cluster, { passwordChanges = 0 }: Node): object {
  const { password, guest } = valuesAfter(cluster, cluster.changesInFiles);
  // These values are no grants, so a late edit of them would apply.
  const { parameters } = valuesAfter(cluster, 0);
  const aclfile = cluster.site.path("etc", `users-${cluster.changesInFiles}.acl`);
  const digest = createHash("sha256").update(password).digest("hex");
  const lines = ["app", guest].map((user) => `user ${user} on #${digest} ${permissions.join(" ")}`);
  if (!existsSync(aclfile)) writeFileSync(aclfile, `${lines.join("\n")}\n`, { mode: 0o600 });
  const own = valuesAfter(cluster, Math.max(cluster.changesInFiles, passwordChanges));
  return { requirepass: own.password, aclfile, ...parameters };
}

/**
 * As in docs/operations/users.md, it adds the new password, updates the clients, and removes the
 * old password. It then changes the other values, and the files get those that it has replaced.
 */
export async function changeSettings(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const inAllGroups = async (...words: string[]): Promise<void> => {
    for (const group of cluster.groups) await cluster.send(await operator.pick(group), ...words);
  };
  const former = latestValues(cluster);
  const password = `${marker}-password-${cluster.passwords.length}`;
  for (const user of ["default", "app"]) await inAllGroups("ACL", "SETUSER", user, `>${password}`);
  cluster.passwords.unshift(password);
  await operator.mayCrash(await operator.pick());
  await inAllGroups("CONFIG", "SET", "requirepass", password);
  await inAllGroups("ACL", "SETUSER", "app", "resetpass", `>${password}`);
  const { guest, parameters } = latestValues(cluster);
  await inAllGroups("ACL", "DELUSER", former.guest);
  await inAllGroups("ACL", "SETUSER", guest, "on", `>${password}`, ...permissions);
  for (const parameter of Object.entries(parameters))
    await inAllGroups("CONFIG", "SET", ...parameter);
  cluster.changesInFiles = cluster.passwords.length - 2;
}

export function requireLatestSettings(cluster: Cluster, node: Node): Promise<void> {
  const { password, guest, parameters } = latestValues(cluster);
  const users = ["app", "default", guest];
  return cluster.site.eventually(`${node.name} has the latest users and settings`, () =>
    cluster.session(node, async (client) => {
      const all = (await client.call("ACL", "USERS")) as string[];
      const found: Record<string, unknown> = {
        users: all.filter((name) => !name.startsWith("leaver-")).sort(),
      };
      for (const name of Object.keys(parameters))
        found[name] = ((await client.call("CONFIG", "GET", name)) as string[])[1];
      assert.deepEqual(found, { users, ...parameters });
      for (const user of users) {
        for (const former of cluster.passwords.slice(1, 3))
          assert.match(String(await client.send("AUTH", user, former)), /WRONGPASS/, user);
        await client.call("AUTH", user, password);
      }
    }),
  );
}
