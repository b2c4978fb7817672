// Goal: faults of machines, disks, clocks and links never make the cluster lose or repeat a write,
// answer a read with old data, or show plaintext.
// Method: a short run of `npm run test:faults`, and histories with errors that it must find.
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { type Ended, Process, root, temporaryFolder } from "../support/server.ts";

/** The system does not permit namespaces, or Go is missing. The output says which. */
const notPossible = 3;
const program = join(root, ".faults/faults");
let run: Ended;

beforeAll(async () => {
  const script = ["sh", join(root, "scripts/faults.sh"), "--minutes", "0.4"];
  run = await new Process(script).ended;
  if (run.status === notPossible) console.warn(run.output);
}, 600_000);

test("faults: operations are linearizable, nodes are equal, and nothing is in plaintext", () => {
  expect([0, notPossible], run.output).toContain(run.status);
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
  if (!existsSync(program)) return;
  const one = ["increment", "", "1"] as const;
  const open = ["increment", "", "unknown"] as const;
  expect(await check([one, ["get", "", "1"]])).toBe("");
  expect(await check([one, open, ["get", "", "1"], ["get", "", "2"]])).toBe("");
  for (const wrong of ["0", "2"])
    expect(await check([one, ["get", "", wrong]])).toContain("x: its history is not linearizable");
  expect(await check([one, open, ["get", "", "2"], ["get", "", "1"]])).toContain("not linear");
});
