// Goal: the mark of a stuck entry is synced before the process ends, so it survives a reboot.
// Method: a child process, in whose watchdog thread each sync prints the contents of the file.
// @module-tag slow
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../testing/system-calls.ts";
import { field } from "./watchdog.ts";

test("watchdog: it writes and syncs the mark before it ends the process", () => {
  const path = JSON.stringify(join(testDirectory(), "progress"));
  const thread = `
    const fs = require("node:fs");
    fs.fsyncSync = fs.fdatasyncSync = (fd) => fs.writeSync(1, "synced " + fs.readFileSync(fd));
    require("node:module").syncBuiltinESMExports();
    import(${JSON.stringify(new URL("watchdog-worker.ts", import.meta.url))});`;
  const main = `
    const fields = new Float64Array(${Object.keys(field).length});
    fields[${field.markFd}] = fs.openSync(${path}, "w+");
    fields[${field.markValue}] = "M".charCodeAt(0);
    const workerData = { turn: Int32Array.of(1), fields };
    new worker_threads.Worker(${JSON.stringify(thread)}, { eval: true, workerData });`;
  const options = { encoding: "utf8", timeout: 60_000 } as const;
  const { stdout, stderr } = spawnSync(process.execPath, ["--eval", main], options);
  expect(stderr).toContain("a log entry is not finishing");
  expect(stdout).toBe("synced M");
});

test("watchdog: it keeps waking up beside a busy main thread, and counts a pause as late", () => {
  const main = `
    const { ThreadWatchdog } = require(${JSON.stringify(join(import.meta.dirname, "watchdog.ts"))});
    const watchdog = new ThreadWatchdog(console.error);
    const spin = () => {
      const { count } = watchdog.lateWakeUps();
      while (watchdog.lateWakeUps().count < count + 2);
      return watchdog.lateWakeUps().totalMs;
    };
    const beforeMs = spin();
    child_process.execSync("kill -STOP $PPID; sleep 0.4; kill -CONT $PPID");
    console.log(String(spin() - beforeMs));`;
  const options = { encoding: "utf8", timeout: 60_000 } as const;
  const { stdout, stderr } = spawnSync(process.execPath, ["--eval", main], options);
  expect(Number(stdout), stderr).toBeGreaterThan(100);
});
