/**
 * Makes APPEND fail halfway inside a log entry, and gives an in-memory disk a boot id.
 * @module
 */
import { dirname } from "node:path";
import { outputGate } from "../../base/output-gate.ts";
import type { Watchdog } from "../../base/ports.ts";
import { bootIdPath } from "../../platform/process/boot-id.ts";
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { CommandContext } from "../../state/commands/command.ts";
import { append } from "../../state/commands/strings/append.ts";

/** A watchdog that never ends the process. */
export const idleWatchdog: Watchdog = {
  limitTurns() {},
  watch() {},
  beginEntry() {},
  endEntry() {},
  kill() {},
};

/** The key whose APPEND fails. */
export const poisonKey = "poison";

/** Calls `fault` after each APPEND to `poisonKey`, except in a dry run, until it is disposed. */
export function poisonAppend(fault: (context: CommandContext) => void): Disposable {
  const { run } = append;
  const faulty: typeof run = (context, parsed, reply) => {
    run(context, parsed, reply);
    if (outputGate.isClosed && parsed.key.includes(poisonKey)) fault(context);
  };
  Object.assign(append, { run: faulty });
  return { [Symbol.dispose]: () => void Object.assign(append, { run }) };
}

/** Call it again with another id to simulate a reboot. */
export function boot(disk: MemoryDisk, id = "first"): MemoryDisk {
  disk.makeDirectory(dirname(bootIdPath));
  disk.replaceFile(bootIdPath, Buffer.from(id));
  return disk;
}
