// Goal: faults of machines, disks, clocks and links never make the cluster lose or repeat a write,
// answer a read with stale data, or expose plaintext.
// Method: a short run of `npm run test:faults`, and histories with errors that it must find.
// @module-tag go

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { sized } from "../../src/platform/testing/sized.ts";
import { Process, root, temporaryFolder } from "../support/server.ts";

const program = join(root, ".faults/faults");

test("faults: operations are linearizable, nodes are equal, and nothing is in plaintext", {
  tags: ["etcd", "networks"],
}, async () => {
  const script = ["sh", join(root, "scripts/faults.sh"), "--minutes", sized("0.2", "5")];
  const { status, output } = await new Process(script).ended;
  expect(status, output).toBe(0);
});

test("faults: the same holds for a cluster that runs its own etcd", {
  tags: ["salvage", "networks"],
}, async () => {
  const flags = ["--own-etcd", "--minutes", sized("0.3", "5")];
  const { status, output } = await new Process(["sh", join(root, "scripts/faults.sh"), ...flags])
    .ended;
  expect(status, output).toBe(0);
});

/** Operations on one object, one after the other: `[name, argument, result]`. */
async function check(history: readonly (readonly [string, string, string])[]): Promise<string> {
  const folder = temporaryFolder();
  const lines = history.map(([name, argument, result], n) => {
    const times = { call: 2 * n + 1, return: result === "unknown" ? 0 : 2 * n + 2 };
    return JSON.stringify({ object: "x", client: 1, ...times, name, args: [argument], result });
  });
  writeFileSync(join(folder, "history"), lines.join("\n"));
  const checked = new Process([program, "check", join(folder, "history"), folder]);
  await checked.ended;
  return checked.printed;
}

test("faults: the check accepts correct histories, and finds lost and doubled writes", async () => {
  const one = ["increment", "", "1"] as const;
  const open = ["increment", "", "unknown"] as const;
  expect(await check([one, ["get", "", "1"]])).toBe("");
  expect(await check([one, open, ["get", "", "1"], ["get", "", "2"]])).toBe("");
  for (const wrong of ["0", "2"])
    expect(await check([one, ["get", "", wrong]])).toContain("x: its history is not linearizable");
  expect(await check([one, open, ["get", "", "2"], ["get", "", "1"]])).toContain("not linear");
});
