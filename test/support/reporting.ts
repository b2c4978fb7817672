/**
 * Runs before each test file. Records what the file costs, and keeps the output of its child
 * processes if it fails.
 * @module
 */
import {
  appendFileSync,
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, relative } from "node:path";
import { afterAll, afterEach, expect } from "vitest";
import { logFolders, startedProcesses } from "./process.ts";
import { type FileCost, resultsFolder } from "./results.ts";

/** USER_HZ, which is the same on all supported architectures. */
const ticksPerSecond = 100;

/** The time of this process and, on Linux, of the children that have exited. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (!existsSync("/proc/self/stat")) return own;
  // The fields cutime and cstime of proc_pid_stat(5), counted from the end of the program's name.
  const stat = readFileSync("/proc/self/stat", "latin1");
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return own + (Number(fields[13]) + Number(fields[14])) / ticksPerSecond;
}

const path = relative(process.cwd(), expect.getState().testPath ?? "");
const cpuSecondsBefore = cpuSeconds();
const uptimeBefore = process.uptime();

afterEach(({ task }) => {
  if (task.result?.state !== "fail" || startedProcesses.length === 0) return;
  const log = join(resultsFolder, "logs", `${path}.log`);
  const outputs = startedProcesses.map(({ child, output }) => {
    const state = child.exitCode ?? child.signalCode ?? "running";
    return `== ${child.spawnargs.join(" ")} (${state})\n${output}`;
  });
  for (const file of globSync(Array.from(logFolders, (folder) => join(folder, "*.log"))))
    outputs.push(`== ${file}\n${readFileSync(file, "latin1")}`);
  mkdirSync(dirname(log), { recursive: true });
  writeFileSync(log, outputs.join("\n"), { encoding: "latin1", mode: 0o600 });
  console.error(`The output of this file's processes is in ${log}`);
});

afterAll(() => {
  const file = process.env.TEST_COSTS_FILE;
  if (file === undefined) return;
  const cost: FileCost = {
    path,
    cpuSeconds: cpuSeconds() - cpuSecondsBefore,
    elapsedSeconds: process.uptime() - uptimeBefore,
  };
  appendFileSync(file, `${JSON.stringify(cost)}\n`);
});
