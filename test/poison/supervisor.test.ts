// Goal: the supervisor restarts a node after a crash or a kill, and after nothing else.
// Method: a shell script stands in for the node, and records its starts and signals in a file.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../src/platform/testing/wait.ts";
import { root } from "../support/server.ts";

const serving = `trap 'echo reload >> notes' HUP; trap 'exit 0' TERM; echo ready >> notes
  while :; do sleep 0.05; done`;

/** @param first - What the node does at its first start. Later starts serve until SIGTERM. */
function supervise(first: string, redirection = "") {
  const cwd = mkdtempSync(join(tmpdir(), "supervisor-"));
  writeFileSync(join(cwd, "notes"), "");
  const node = `[ -s notes ] || { echo first >> notes; ${first}; }; ${serving}`;
  const words = [join(root, "scripts/supervise.sh"), "sh", "-c", node];
  const env = { PATH: process.env.PATH };
  const child = spawn("sh", ["-c", `exec sh "$@" ${redirection}`, "sh", ...words], { cwd, env });
  const status = once(child, "exit").then(([code]) => code);
  onTestFinished(async () => {
    child.kill();
    await status;
    rmSync(cwd, { recursive: true });
  });
  const notes = (): string => readFileSync(join(cwd, "notes"), "utf8");
  return { child, status, notes };
}

test.each([
  ["a crash", "exit 70", "", "SIGTERM"],
  ["a kill", "kill -9 $$", "", "SIGINT"],
  ["a crash without standard input", "exit 70", "<&-", "SIGTERM"],
] as const)("it restarts after %s, and passes signals on", async (_, first, redirection, stop) => {
  const { child, status, notes } = supervise(first, redirection);
  // Whoever has read the log may be gone.
  child.stderr.destroy();
  await until(() => notes().includes("ready") || child.exitCode !== null || !!child.signalCode);
  expect(notes()).toBe("first\nready\n");
  child.kill("SIGHUP");
  await until(() => notes().includes("reload"));
  child.kill(stop);
  expect(await status).toBe(0);
  expect(notes()).toBe("first\nready\nreload\n");
});

test.each([0, 1, 2])("status %i is final", async (code) => {
  const { status, notes } = supervise(`exit ${code}`);
  expect(await status).toBe(code);
  expect(notes()).toBe("first\n");
});

test("the node gets its arguments unchanged, and the supervisor does not show them", () => {
  const words = ["secret", "", "two words", 'it\'s "$HOME" `x` *\\', "a\nb\n", ..."abcdefg"];
  const node = `printf '%s|' "$@"; env | grep SUPERVISED; tr '\\0' ' ' </proc/$PPID/cmdline`;
  const script = join(root, "scripts/supervise.sh");
  const options = { env: { PATH: process.env.PATH }, encoding: "utf8" } as const;
  const output = execFileSync("sh", [script, "sh", "-c", node, "sh", ...words], options);
  expect(output).toBe(`${words.join("|")}|/bin/sh ${script} `);
});
