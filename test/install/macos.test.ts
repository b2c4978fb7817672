// Goal: on macOS a node locks its directory, survives a kill, and can be backed up, restored and
// verified, even after the Finder has visited its folders.
// Method: real processes under the simulation of test/support/macos.ts.
import { chmodSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root, runProgram, Server, temporaryFolder } from "../support/server.ts";

const environment = { NODE_OPTIONS: `--import ${join(root, "test/support/macos.ts")}` };

function visitWithFinder(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true }))
    if (entry.isDirectory()) visitWithFinder(join(folder, entry.name));
  writeFileSync(join(folder, ".DS_Store"), "Bud1");
}

async function callOnce(server: Server, ...words: string[]): Promise<string> {
  const client = await server.client();
  return String(await client.call(...words).finally(() => client.close()));
}

test("macOS: a node locks, recovers, backs up and restores without /proc", async () => {
  const backup = temporaryFolder();
  const restored = temporaryFolder();
  const server = await new Server({ environment, flags: ["--backup", backup] }).start();
  const run = (...words: string[]) => runProgram([...words, "--kek", server.spec], environment);
  await callOnce(server, "SET", "k", "kept");
  const second = new Server({ environment, dataDir: server.dataDir, kek: server.kek });
  expect((await second.refused()).output).toContain("DATA_DIR_IN_USE");

  await server.kill();
  for (const folder of [server.dataDir, backup, restored]) visitWithFinder(folder);
  expect(await callOnce(await server.start(), "GET", "k")).toBe("kept");
  await expect.poll(() => callOnce(server, "INFO", "everything")).toMatch(/backup_state:current/);
  const { status, output } = await server.stop();
  expect(status).toBe(0);
  expect(output).toContain("native addon not available");

  const restore = await run("backup", "restore", "--backup", backup, "--data-dir", restored);
  expect(restore.status, restore.output).toBe(0);
  const verify = await run("verify", "--data-dir", restored);
  expect(verify.status, verify.output).toBe(0);

  // Without /proc, a link is still refused, and so is a directory in which one could appear.
  symlinkSync("/etc", join(restored, "link"));
  expect((await run("verify", "--data-dir", restored)).output).toContain("VERIFY_UNSAFE_FILE");
  chmodSync(backup, 0o777);
  expect((await run("backup", "list", "--backup", backup)).output).toContain("DISK_PROC_MISSING");
});
