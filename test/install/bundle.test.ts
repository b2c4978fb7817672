// Goal: a node starts from a bundle of the current sources, never from an older one. A new bundle
// does not disturb a running node, and a crash report shows the source line.
// Method: change the sources in a copy of the repository.

import { existsSync, globSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { program } from "../support/program.ts";
import { Process, Server, temporaryFolder } from "../support/server.ts";
import { copyTree } from "../support/tree.ts";

const tree = join(temporaryFolder(), "strongroom");
const main = join(tree, "src/bin/strongroom.ts");

beforeAll(() => copyTree(tree, "run"));

async function script(name: string, ...args: string[]): Promise<Process> {
  const run = new Process(["sh", join(tree, "scripts", name), ...args]);
  await run.ended;
  return run;
}
const programPath = async (...args: string[]) =>
  (await script("program.sh", ...args)).printed.trim();

test("bundle: short commands and the supervisor do not load the server's code", () => {
  const maps = globSync(join(dirname(program), "node-*.js.map"));
  const sources = maps.flatMap((map) => JSON.parse(readFileSync(map, "utf8")).sources);
  for (const path of ["src/state/commands/table.ts", "src/bin/listen.ts", "src/node/open.ts"])
    expect(sources).toContain(`../../${path}`);
});

test("bundle: follows the sources, spares a running node, and names source lines", async () => {
  expect(await programPath()).toBe(main);
  expect(existsSync(join(tree, ".bundle"))).toBe(false);
  const first = await programPath("--build");
  expect(first).toMatch(/\.bundle\/.*\/strongroom\.js$/);
  expect(await programPath()).toBe(first);

  // A corrupted bundle does not run, and the next build replaces it.
  writeFileSync(join(dirname(first), "store-worker.js"), "");
  expect(await programPath()).toBe(main);
  expect(await programPath("--build")).toBe(first);
  const server = await new Server({ program: first }).start();

  const lines = readFileSync(main, "utf8").split("\n");
  const at = lines.findIndex((line) => line.startsWith("function version(")) + 1;
  lines.splice(
    at,
    0,
    '  if (process.argv[2] === "--version") throw new Error("\\nat secret:1:1");',
  );
  writeFileSync(main, lines.join("\n"));
  expect(await programPath()).toBe(main);
  utimesSync(dirname(first), 0, 0);
  expect(await programPath("--build")).not.toBe(first);
  expect(existsSync(first)).toBe(true);
  expect((await server.stop()).status).toBe(0);

  const { output } = await script("strongroom.sh", "--version");
  expect(JSON.parse(output).crash.at[0]).toContain(`${main}:${at + 1}:`);
  expect(output).not.toContain("secret");

  // Without the bundler, the sources run. The old bundle is no longer in use.
  writeFileSync(main, `${lines.join("\n")}\n`);
  rmSync(join(tree, "node_modules/rolldown"), { recursive: true });
  const failed = await script("program.sh", "--build");
  expect(failed.printed.trim()).toBe(main);
  expect(failed.output).toContain("was not bundled");
  expect(existsSync(first)).toBe(false);
});
