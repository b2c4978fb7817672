// Goal: `npm run demo` shows data in a console that is already logged in, ignores the user's own
// settings, and leaves nothing behind however it ends.
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { isFree } from "../../scripts/cluster/ports.ts";
import { Visitor } from "../support/browser.ts";
import { Client } from "../support/resp.ts";
import { freePort, Process, root, runProgram, temporaryFolder } from "../support/server.ts";

async function startDemo(...more: string[]) {
  const folder = temporaryFolder();
  const [home, temporary] = ["home", "tmp"].map((name) => join(folder, name));
  for (const path of [home, temporary]) mkdirSync(path);
  const environment = { HOME: home, TMPDIR: temporary, STRONGROOM_AUDIT_LOG: join(home, "audit") };
  const flags = ["--no-open", "--port", String(await freePort()), ...more];
  const demo = new Process(["sh", join(root, "scripts/demo.sh"), ...flags], {
    folder,
    environment,
  });
  onTestFinished(() => demo.signal("SIGKILL"));
  await expect.poll(() => demo.output, { timeout: 240_000 }).toMatch(/Press Ctrl-C/);
  const port = Number(/cli -p (\d+)/.exec(demo.output)?.[1]);
  return { demo, port, leftovers: () => [...readdirSync(home), ...readdirSync(temporary)] };
}

test("demo: the console shows its data without a login", { tags: "chromium" }, async () => {
  const { demo, port, leftovers } = await startDemo();
  const visitor = await Visitor.at(/http:\S+/.exec(demo.output)?.[0] as string);
  await visitor.sees("The database is healthy, encrypted and backed up.");
  await visitor.sees("Accepted risk: access without a password");
  await visitor.go("Cluster");
  const link = visitor.page.getByRole("link", { name: "docs/operations/production.md" });
  const address = new URL((await link.getAttribute("href")) as string, visitor.page.url());
  const reader = await Visitor.at(address.href);
  await reader.page.getByRole("heading", { name: "Run in production" }).waitFor();
  await reader.inspect("guide");
  await reader.close();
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

test("demo: a cluster survives everything that it suggests", { tags: "etcd" }, async () => {
  const { demo, port, leftovers } = await startDemo("--cluster");
  const leaders = () => new Set(demo.output.match(/kill -9 \d+/g)).size;
  await expect.poll(leaders).toBeGreaterThan(0);
  expect(demo.output).toContain("This console is on a follower");
  const script = demo.output
    .match(/^ {2}(?!.* console ).*/gm)
    ?.slice(0, 6)
    .join("\n") as string;
  const shell = ["env", "-u", "STRONGROOM_STATE_DIR", "sh", "-ec", script];
  const { status, output } = await new Process(shell, { folder: root }).ended;
  expect(status, output).toBe(0);
  expect(output).toMatch(/example\.org.*wool.*in no file.*"\d+".*storage key/s);
  await expect.poll(leaders, { timeout: 120_000 }).toBeGreaterThan(1);
  // The next kill is suggested only after the first node has returned.
  for (const n of [0, 1, 2]) expect(await isFree(port + n)).toBe(false);
  const visits = async () => {
    const read = await runProgram(["cli", "-p", String(port), "GET", "stats:visits"]);
    return Number(read.output);
  };
  let before = Number.NaN;
  await expect.poll(async () => (before = await visits())).not.toBeNaN();
  await expect.poll(visits).toBeGreaterThan(before);
  demo.signal("SIGKILL");
  await expect.poll(leftovers, { timeout: 120_000 }).toEqual([]);
  expect(await isFree(port)).toBe(true);
});
