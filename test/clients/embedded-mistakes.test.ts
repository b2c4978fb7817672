// Goal: an application that changes its directory, loses its volume or misplaces its key is told
// so, and loses no data.
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Process, root, temporaryFolder, writeKek } from "../support/server.ts";

/** Runs an application in a new folder, which has the folders `one` and `two`. */
async function run(body: string) {
  const top = temporaryFolder();
  for (const name of ["one", "two"]) mkdirSync(join(top, name));
  writeKek(join(top, "one/kek"));
  const head = `
    import * as fs from "node:fs";
    import { listBackups, open, restoreBackup } from "${root}src/index.ts";
    process.chdir("${top}/one");
    const places = { dataDir: "rooms", stateDir: "state", kek: "file:kek" };`;
  writeFileSync(join(top, "main.mjs"), head + body);
  const { status, output } = await new Process([process.execPath, join(top, "main.mjs")]).exit();
  expect(status, output).toBe(0);
  return { top, output };
}

test("library: relative paths keep their meaning after the directory has changed", async () => {
  const { top, output } = await run(`
    const away = async (call) => {
      process.chdir("../one");
      const result = call();
      process.chdir("../two");
      return result;
    };
    const db = await away(() => open({ ...places, backup: "backup", auditLog: "audit" }));
    await away(() => db.listen({ path: "socket" }));
    await db.execute("SET", "k", "kept");
    await db.rotate("storage");
    await db.backup();
    await db.close();
    const source = { backup: "backup", kek: places.kek };
    await away(() => listBackups(source));
    await away(() => restoreBackup({ ...places, ...source, dataDir: "copy" }));
    await using copy = await away(() => open({ ...places, dataDir: "copy" }));
    console.log(await copy.execute("GET", "k"));`);
  expect([output.trim(), readdirSync(join(top, "two"))]).toEqual(["kept", []]);
});

test("library: a key beside the data is a warning, and a lost directory an event", async () => {
  const { output } = await run(`
    await (await open(places)).close();
    fs.renameSync("kek", "rooms/kek");
    const db = await open({ ...places, kek: "file:rooms/kek" });
    const running = setInterval(() => {}, 1000);
    db.on("failed", ({ code }) => {
      console.log("the application has survived", code);
      clearInterval(running);
    });
    fs.renameSync("rooms", "elsewhere");`);
  expect(output).toMatch(/kek-with-data.*the application has survived [A-Z_]+/s);
});

test("library: a port without TLS is a warning, unless it is local", async () => {
  const { output } = await run(`
    await using db = await open(places);
    await db.listen({ port: 0, password: "a long password" });
    await new Promise((resolve) => setImmediate(resolve));
    console.error("local");
    await (await db.listen({ port: 0, host: "0.0.0.0", password: "a long password" })).close();`);
  expect(output).toContain("STRONGROOM_RISK");
  expect(output).toMatch(/^local\n.*\[no-tls\]/);
});
