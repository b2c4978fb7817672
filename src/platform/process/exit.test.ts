// Goal: a file system call or a DNS lookup that hangs does not keep the process from exiting.
// Method: the pool's only thread opens a pipe without a writer, and the lookup is queued behind it.
// @module-tag slow
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

test.for([
  ["callback", 'fs.open("pipe", () => {})'],
  ["promise", 'fs.promises.open("pipe")'],
  ["lookup", 'fs.open("pipe", () => {}); dns.lookup("localhost", () => {})'],
])("exit: a pending %s does not delay it, and the status stays", ([, requests]) => {
  const folder = mkdtempSync(join(tmpdir(), "exit-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  execFileSync("mkfifo", [join(folder, "pipe")]);
  const script = `
    const { exitNow } = require(${JSON.stringify(join(import.meta.dirname, "exit.ts"))});
    ${requests};
    setTimeout(() => exitNow(7), 20);`;
  const options = { cwd: folder, env: { UV_THREADPOOL_SIZE: "1" }, timeout: 20_000 };
  const ended = spawnSync(process.execPath, ["-e", script], { ...options, killSignal: "SIGKILL" });
  expect([ended.status, `${ended.stderr}`]).toEqual([7, ""]);
});
