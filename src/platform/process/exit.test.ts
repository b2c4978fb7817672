// Goal: a DNS lookup that never finishes does not keep the process from exiting.
// Method: the lookup is queued behind the pool's only thread, which opens a pipe without a writer.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

test("exit: a pending lookup does not delay it, and the status stays", () => {
  const folder = mkdtempSync(join(tmpdir(), "exit-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  execFileSync("mkfifo", [join(folder, "pipe")]);
  const script = `
    const { exitNow } = require(${JSON.stringify(join(import.meta.dirname, "exit.ts"))});
    fs.open("pipe", () => {});
    dns.lookup("localhost", () => {});
    exitNow(7);`;
  const options = { cwd: folder, env: { UV_THREADPOOL_SIZE: "1" }, timeout: 20_000 };
  const ended = spawnSync(process.execPath, ["-e", script], { ...options, killSignal: "SIGKILL" });
  expect([ended.status, `${ended.stderr}`]).toEqual([7, ""]);
});
