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
  tags: ["etcd", "networks", "openssl"],
}, async () => {
  const script = ["sh", join(root, "scripts/faults.sh"), "--minutes", sized("0.2", "5")];
  const { status, output } = await new Process(script).ended;
  expect(status, output).toBe(0);
});

test("faults: the same holds for a cluster that runs its own etcd", {
  tags: ["salvage", "networks", "openssl"],
}, async () => {
  const flags = ["--own-etcd", "--minutes", sized("0.3", "5")];
  const { status, output } = await new Process(["sh", join(root, "scripts/faults.sh"), ...flags])
    .ended;
  expect(status, output).toBe(0);
});

/** Operations on one object, a second apart: `[name, arguments, result]`. */
async function check(history: readonly (readonly [string, string, string])[]): Promise<string> {
  const folder = temporaryFolder();
  const lines = history.map(([name, argument, result], n) => {
    const times = { call: n * 1e6 + 1, return: result === "unknown" ? 0 : n * 1e6 + 2 };
    const args = argument.split(" ");
    return JSON.stringify({ object: "x", client: 1, ...times, name, args, result });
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

test("faults: the check finds keys that expire early or late, or that return", async () => {
  const set = (seconds: number) => ["set-expiring", `v ${seconds * 1e6}`, "OK"] as const;
  const value = ["get-expiring", "", "v"] as const;
  const nil = ["get-expiring", "", ""] as const;
  const renewal = (result: string) => ["renew-expiring", "never", result] as const;
  const acquired = ["acquire-expiring", "w never", "OK"] as const;
  expect(await check([set(2), value, nil, renewal("0"), acquired])).toBe("");
  expect(await check([set(2), renewal("unknown"), ...Array(20).fill(value)])).toBe("");
  for (const history of [
    [set(60), nil],
    [set(60), acquired],
    [set(2), ...Array(20).fill(value)],
    [set(2), nil, value],
    [set(2), nil, renewal("1")],
    [set(2), renewal("1"), nil],
  ])
    expect(await check(history)).toContain("not linear");
});
