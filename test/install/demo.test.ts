// Goal: `npm run demo` shows data in a console that is already logged in, ignores the user's own
// settings, and leaves nothing behind however it ends.
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { isFree } from "../../scripts/cluster/ports.ts";
import { Visitor } from "../support/browser.ts";
import { Client } from "../support/resp.ts";
import { freePort, Process, root, temporaryFolder } from "../support/server.ts";

async function startDemo() {
  const folder = temporaryFolder();
  const [home, temporary] = ["home", "tmp"].map((name) => join(folder, name));
  for (const path of [home, temporary]) mkdirSync(path);
  const environment = { HOME: home, TMPDIR: temporary, STRONGROOM_AUDIT_LOG: join(home, "audit") };
  const flags = ["--no-open", "--port", String(await freePort())];
  const demo = new Process(["sh", join(root, "scripts/demo.sh"), ...flags], {
    folder,
    environment,
  });
  onTestFinished(() => demo.signal("SIGKILL"));
  await expect.poll(() => demo.output, { timeout: 240_000 }).toMatch(/Press Ctrl-C/);
  const port = Number(/redis-cli -p (\d+)/.exec(demo.output)?.[1]);
  return { demo, port, leftovers: () => [...readdirSync(home), ...readdirSync(temporary)] };
}

test("demo: the console shows its data without a login", { tags: "chromium" }, async () => {
  const { demo, port, leftovers } = await startDemo();
  const visitor = await Visitor.at(/http:\S+/.exec(demo.output)?.[0] as string);
  await visitor.sees("The database is healthy, encrypted and backed up.");
  await visitor.go("Queues");
  await visitor.sees("mail");
  await visitor.go("Data");
  await visitor.sees("customer");
  await visitor.inspect("demo");
  await visitor.close();
  const client = await Client.open({ port });
  const visits = await client.call("GET", "stats:visits");
  await expect.poll(() => client.call("GET", "stats:visits")).not.toEqual(visits);
  demo.signal("SIGINT");
  await expect.poll(() => demo.alive).toBe(false);
  expect(leftovers()).toEqual([]);
  expect(await isFree(port)).toBe(true);
});

test("demo: even kill -9 leaves no node and no files behind", async () => {
  const { demo, port, leftovers } = await startDemo();
  demo.signal("SIGKILL");
  await expect.poll(leftovers).toEqual([]);
  expect(await isFree(port)).toBe(true);
});
