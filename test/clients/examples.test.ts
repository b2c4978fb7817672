// Goal: the examples run, print what their page says, and exit on their own.
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { Process, root, temporaryFolder } from "../support/server.ts";

const page = readFileSync(join(root, "examples/README.md"), "utf8");

function start(name: string, ...args: string[]): Process {
  const argv = ["sh", join(root, "scripts/run.sh"), join(root, `examples/${name}.mjs`), ...args];
  const example = new Process(argv, { environment: { PORT: "0" } });
  onTestFinished(() => void example.child.kill("SIGKILL"));
  return example;
}

async function linesOf(example: Process): Promise<string[]> {
  const { status, output } = await example.ended;
  expect(status, output).toBe(0);
  return output.trim().split("\n");
}

/** The lines that the page shows below the command. */
const shown = (name: string): string[] =>
  page.split(`$ npm run example -- ${name}\n`)[1].split("\n```")[0].split("\n");

test("examples: the page has a command for each file", () => {
  const files = readdirSync(join(root, "examples")).filter((name) => name.endsWith(".mjs"));
  const named = [...page.matchAll(/npm run example -- (\w+)/g)].map(([, name]) => `${name}.mjs`);
  expect(named.sort()).toEqual(files.sort());
});

test("examples: Express keeps a session for each browser until its logout", async () => {
  const example = start("sessions");
  await until(() => example.printed.includes("\n") || example.child.exitCode !== null);
  expect(example.output).toMatch(/^open http/);
  const url = example.printed.trim().slice("open ".length);
  const first = await fetch(url);
  const headers = { cookie: first.headers.getSetCookie()[0].split(";")[0] };
  const visit = async (path: string, init = {}) => (await fetch(url + path, init)).text();
  expect([await first.text(), await visit("/", { headers })]).toEqual(["visit 1", "visit 2"]);
  expect(await visit("/")).toBe("visit 1");
  expect(await visit("/logout", { headers })).toBe("logged out");
  expect(await visit("/", { headers })).toBe("visit 1");
  example.child.kill("SIGINT");
  expect(await linesOf(example)).toHaveLength(1);
});

test("examples: the worker completes all jobs, one after a failure", async () => {
  expect(await linesOf(start("worker"))).toEqual(shown("worker"));
});

test("examples: the cache answers repeated requests, and evicts pages", async () => {
  const [home, counts] = await linesOf(start("cache"));
  expect(Number(/rendered (\d+)/.exec(home)?.[1])).toBeLessThan(3);
  const [cached, evicted] = (counts.match(/\d+/g) ?? []).map(Number);
  expect(cached).toBeLessThan(150);
  expect(evicted).toBeGreaterThan(250);
});

test("examples: the embedded database keeps its data between runs", async () => {
  const folder = temporaryFolder();
  expect(await linesOf(start("embedded", folder))).toEqual(shown("embedded"));
  expect(await linesOf(start("embedded", folder))).toContain("ada has 6 points");
});

test("examples: real embeddings find notes by their meaning", { tags: "embeddings" }, async () => {
  expect(await linesOf(start("semantic"))).toEqual(shown("semantic"));
});
