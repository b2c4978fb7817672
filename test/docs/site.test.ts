// Goal: the documentation site builds without a dead link, and its search and diagrams work without
// a network.
// @module-tag chromium
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Visitor } from "../support/browser.ts";
import { freePort, Process, root } from "../support/server.ts";

const docs = (...args: string[]) => new Process(["sh", join(root, "scripts/docs.sh"), ...args]);

const firstResults = {
  production: "operations/production",
  "replace a machine": "operations/cluster",
  "rotate keys": "operations/rotate",
  KEK_REPLACED: "errors",
};

test("site: it builds, and has no dead links", async () => {
  const { status, output } = await docs("build").ended;
  expect(status, output).toBe(0);
});

test("site: the search finds a page, whose diagram is drawn", async () => {
  const port = await freePort();
  const server = docs("--port", String(port));
  onTestFinished(() => server.signal("SIGKILL"));
  await expect.poll(() => server.output).toContain("Local");
  const visitor = await Visitor.at(`http://localhost:${port}/`);
  const { page } = visitor;
  const hosts = new Set<string>();
  page.on("request", (request) => hosts.add(new URL(request.url()).hostname));
  await visitor.sees("How it compares");
  await page.getByRole("button", { name: "Search" }).click();
  for (const [words, guide] of Object.entries(firstResults)) {
    await page.getByRole("searchbox").fill(words);
    const first = () => page.locator("a.result").first().getAttribute("href");
    await expect.poll(first, { message: words }).toContain(`/docs/${guide}`);
  }
  await page.getByRole("searchbox").fill("key hierarchy");
  await page.getByRole("link", { name: /The key hierarchy/ }).click();
  await visitor.sees("Storage key", page.locator(".diagram svg"));
  expect([...hosts].filter(Boolean)).toEqual(["localhost"]);
  expect(visitor.faults).toEqual([]);
  expect(server.output).not.toMatch(/warning|error|failed/i);
  await visitor.close();
});

test("site: it does not serve the clone's other files, which can include keys", async () => {
  const port = await freePort();
  const server = docs("--port", String(port));
  onTestFinished(() => server.signal("SIGKILL"));
  await expect.poll(() => server.output, { timeout: 120_000 }).toContain("Local");
  const statusOf = async (path: string) => (await fetch(`http://localhost:${port}${path}`)).status;
  for (const path of ["/package.json", "/LICENSE?raw", `/@fs${join(root, "LICENSE")}`])
    expect(await statusOf(path), path).toBe(403);
  for (const path of ["/SECURITY.md?import", "/bench/README.md?import", "/docs/speed.svg"])
    expect(await statusOf(path), path).toBe(200);
});
