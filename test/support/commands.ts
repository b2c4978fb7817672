/**
 * Runs the program's commands. One that only calls a node's admin port runs in the test's process,
 * which takes a tenth of the CPU time. The tutorials, the lifecycle test and the long run start a
 * process for every command.
 * @module
 */

import manifest from "../../package.json" with { type: "json" };
import type { Parts } from "../../src/cli/program.ts";
import type { ServedNode } from "../../src/cli/serve/serve.ts";
import { StopRequest } from "../../src/cli/serve/stop.ts";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { pause } from "../../src/platform/testing/wait.ts";
import { systemVolumes } from "../../src/platform/volumes/volumes.ts";
import type { Ended } from "./process.ts";
import { startProgram } from "./program.ts";

type Environment = Readonly<Record<string, string>>;

const adminCommands = [
  /^(status|health|keys|rotate-dek|encryption|erase|upgrade|queues|access-keys) /,
  /^cluster (status|doctor|slots|move|balance|token|failover|remove) /,
  /^cluster (recover|remove-group) (?!.*--(lost|old-home|home))/,
];
/** A test that polls with a command would otherwise keep a core busy. */
const repeatMs = 250;
let lastLine = "";

async function runHere(words: readonly string[], environment: Environment): Promise<Ended> {
  const { run } = await import("../../src/cli/program.ts");
  let output = "";
  const print = (line: string): void => {
    output += Buffer.from(`${line}\n`).toString("latin1");
  };
  const context = {
    disk: new NodeDisk(),
    random: systemRandom,
    volumes: systemVolumes,
    clock: systemClock,
    out: print,
    err: print,
    environment: { ...process.env, ...environment },
    home: "",
  };
  // These commands open no data directory.
  const parts = {} as Parts<ServedNode>;
  const stop = new StopRequest();
  const status = await run(words, { context, parts, stop, version: manifest.version });
  return { status, output };
}

/** Runs a command until it ends. To test the process itself, use `startProgram`. */
export async function runProgram(
  words: readonly string[],
  environment: Environment = {},
): Promise<Ended> {
  const line = words.join(" ");
  if (line === lastLine) await pause(repeatMs);
  lastLine = line;
  const callsAdminPort = adminCommands.some((pattern) => pattern.test(line));
  // Other variables, such as SSL_CERT_FILE, apply to a whole process.
  const hasOnlySettings = Object.keys(environment).every((name) => name.startsWith("STRONGROOM_"));
  if (sized(callsAdminPort && hasOnlySettings, false)) return runHere(words, environment);
  return startProgram(words, { environment }).ended;
}
