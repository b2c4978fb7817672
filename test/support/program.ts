/**
 * Starts the program as `npm start` does: the same bundle, with the same settings for V8 and the
 * allocator. Every test that runs a node as a process gets its command line from here.
 * @module
 */

import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { type NodeDirectories, whyNotReady } from "../../scripts/cluster/ready.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { settingTable } from "../../src/settings/table.ts";
import { Process, type ProcessOptions } from "./process.ts";

const scripts = join(import.meta.dirname, "../../scripts");

/** Path of the bundle's main file. It is built if the sources have changed. */
export const program = String(execFileSync("sh", [join(scripts, "program.sh"), "--build"])).trim();
if (!program.endsWith(".js")) throw new Error("the program could not be bundled");

/**
 * The `--failure-timeout` of every cluster, except in tests of failure detection. A busy machine
 * stalls a node or etcd for longer than the default, which would cause a failover.
 */
export const failureTimeout = "10s";
export const defaultFailureTimeout = `${settingTable["failure-timeout"].default / 1000}s`;

export interface ProgramOptions extends ProcessOptions {
  /** A command that runs the program, such as `unshare …`. */
  readonly prefix?: readonly string[];
  /** Another program than the one of the working tree. */
  readonly program?: string;
  /** Runs Node.js without any flags, as the npm package does. */
  readonly withoutLauncher?: boolean;
}

/** The command line for `strongroom WORDS`. */
export function commandOf(words: readonly string[], options: ProgramOptions = {}): string[] {
  const launcher = options.withoutLauncher ? [process.execPath] : ["sh", join(scripts, "run.sh")];
  return [...(options.prefix ?? []), ...launcher, options.program ?? program, ...words];
}

export function startProgram(words: readonly string[], options: ProgramOptions = {}): Process {
  return new Process(commandOf(words, options), options);
}

/** The flags by which a node is started, and by which a command finds it. */
export function placeOf({ dataDir, stateDir }: NodeDirectories): string[] {
  return ["--data-dir", dataDir, "--state-dir", stateDir];
}

interface StartedNode extends NodeDirectories {
  readonly process?: Process | null;
}

/**
 * Waits until the nodes pass `/readyz`, and agree on the leaders and slots. Call it after a start,
 * a failover or a recovery.
 * @throws with the reason and the nodes' output if one of them exits, or after a minute.
 */
export async function untilReady(...nodes: readonly StartedNode[]): Promise<void> {
  const processes = nodes.flatMap((node) => node.process ?? []);
  let reason: string | null = null;
  const isReady = async (): Promise<boolean> => {
    const ended = await processes.find(({ alive }) => !alive)?.ended;
    if (ended) throw new Error(`not started, status ${ended.status}: ${ended.output.slice(-2000)}`);
    reason = await whyNotReady(nodes);
    return reason === null;
  };
  await until(isReady, () =>
    [reason, ...processes.map((one) => one.output.slice(-2000))].join("\n"),
  );
}
