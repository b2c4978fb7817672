/**
 * A node on an in-memory disk, with one client that waits for its replies.
 * @module
 */

import type { Clock } from "../../base/ports.ts";
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { requireTimeTag } from "../../platform/testing/time-tag.ts";
import type { NodeOptions } from "../../replica/api/api.ts";
import { submit } from "../../replica/api/call.ts";
import type { Client, QueuedCommand } from "../../replica/api/client-api.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { isWrite } from "../../state/commands/command.ts";
import { commandNamed, withoutContainer } from "../../state/commands/table.ts";
import { type NodeDeps, openNode, type StrongroomNode } from "../open.ts";

const kek = "07".repeat(32);

/** For tests in which flushes should race with the other work, such as random crash tests. */
export const timedFlushes = { flushIntervalMs: 5 } as const;

/** Small files and frequent flushes, so that a few hundred commands exercise every mechanism. */
export const smallOptions: NodeOptions = {
  dataDir: "/data",
  stateDir: "/state",
  keks: ["env:STRONGROOM_TEST_KEK"],
  encryption: "on",
  cacheBytes: 4 << 20,
  // Tests restart a node in order to make its records cold.
  cacheWarmup: "off",
  compress: false,
  valueBytesMax: 1 << 20,
  flushBytes: 8 << 10,
  ...timedFlushes,
  segmentBytes: 64 << 10,
  logFileBytes: 64 << 10,
  worker: false,
};

/** Sets the variable that `smallOptions` names. Opening the KEK deletes it. */
export function provideKek(): void {
  process.env.STRONGROOM_TEST_KEK = kek;
}

let drawn = 0;

/** A new request id. */
export const fresh = (): string => `${(++drawn).toString(16).padStart(16, "0")}${"f".repeat(16)}`;

export interface TestNode {
  readonly node: StrongroomNode;
  readonly alarms: string[];
  /** Runs one command, and resolves with its reply as RESP2 text. */
  run(name: string, ...args: (string | Buffer)[]): Promise<string>;
  /** MULTI … EXEC. */
  exec(...commands: string[][]): Promise<string>;
}

/**
 * Opens a node that does nothing merely because time passes, so that the speed of the machine does
 * not decide a test. Pass `timedFlushes`, `scrubIntervalMs` or `checksKeks` to turn that work on.
 * The other jobs act only if the test gives them a reason to.
 */
export async function openTestNode(
  disk: MemoryDisk,
  options: Partial<NodeOptions> = {},
  given?: Clock | NodeDeps,
): Promise<TestNode> {
  requireTimeTag();
  provideKek();
  const alarms: string[] = [];
  const alarm = (event: string, detail: string): void => void alarms.push(`${event}: ${detail}`);
  const more = given !== undefined && "nowMs" in given ? { clock: given } : given;
  const deps = { disk, alarm, checksKeks: false, ...more };
  const untimed = { flushIntervalMs: Infinity, scrubIntervalMs: Infinity };
  const node = await openNode({ ...smallOptions, ...untimed, ...options }, deps);
  return {
    node,
    alarms,
    run(name, ...values) {
      const named = commandNamed(name);
      if (named === undefined) throw new Error(`no command ${name}`);
      const { engine } = node;
      const args = Args.of(...values);
      const spec = withoutContainer(named, args);
      return respOf((client) => {
        if (isWrite(spec)) {
          engine.write(client, spec, 0, args);
          return;
        }
        // Also on a follower, which `call` would refuse.
        engine.read(spec, 0, args, client.reply);
        client.completed(1);
      });
    },
    exec(...commands) {
      const { engine } = node;
      const queued = commands.map(([name = "", ...values]): QueuedCommand => {
        return { spec: commandNamed(name) ?? null, db: 0, args: Args.of(...values), local: null };
      });
      return respOf((client) => engine.exec(client, queued, []));
    },
  };
}

async function respOf(send: (client: Client) => void): Promise<string> {
  const reply = new RespWriter();
  await submit(reply, send);
  return reply.take().toString("latin1");
}

/** A client that is notified of each of its writes alone. The test may close it. */
export function testClient(reply: RespWriter, completed: () => void): Client & { closed: boolean } {
  return { reply, closed: false, hasDeferredReads: true, completed, readReady: () => {} };
}
