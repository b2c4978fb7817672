// Goal: an operator's approval skips one entry and nothing else. An attacker who can write to the
// disk cannot use it to remove later entries.
// Method: build a log with three incarnations and a corrupted entry in the first. Skip that entry,
// then remove later entries from the stopped node's log.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { stateFolderOf } from "../node/state-directory.ts";
import { fresh, openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { appendOne } from "../storage/log/suite.ts";
import { entriesOf } from "../storage/log/testing/segments.ts";
import { logOf } from "./testing/halting.ts";

/** Everything stays in the log. */
const late = { flushIntervalMs: 1e9, flushBytes: 1 << 20 };

/** An incarnation that adds 3 to `n` and is killed. */
async function live(disk: MemoryDisk): Promise<MemoryDisk> {
  const node = await openTestNode(disk, late);
  for (let n = 0; n < 3; n++) await node.run("incr", "n");
  const killed = disk.fork({ kind: "kept" });
  await node.node.close();
  return killed;
}

async function withLog(disk: MemoryDisk, entries: readonly Buffer[]): Promise<MemoryDisk> {
  const changed = disk.fork({ kind: "kept" });
  // The log must reveal the attack without the recorded position.
  changed.unlink(`${stateFolderOf("/state", "/data")}/data.json`);
  for (const name of changed.list("/data/log")) changed.unlink(`/data/log/${name}`);
  const log = logOf(changed);
  for (const entry of entries) expect((await appendOne(log, entry)).error).toBeNull();
  await log.close();
  return changed;
}

/** What `n` is after a start; the code if the start is refused. */
async function valueIn(disk: MemoryDisk): Promise<string> {
  try {
    const node = await openTestNode(disk, late);
    const value = await node.run("get", "n");
    await node.node.close();
    return value.slice(4, -2);
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

test("integrity: no entry behind a passed one can be removed", async () => {
  let disk = new MemoryDisk();
  for (let incarnation = 0; incarnation < 3; incarnation++) disk = await live(disk);
  const entries = entriesOf(logOf(disk));
  const bad = 2;
  const corrupted = entries[bad - 1];
  corrupted.writeUInt8(corrupted.readUInt8(corrupted.length - 1) ^ 1, corrupted.length - 1);
  disk = await withLog(disk, entries);
  const halted = await openTestNode(disk, late);
  await halted.node.keys.skip(fresh(), bad, "the disk had rotted");
  await halted.node.close();
  const passed = entriesOf(logOf(disk));
  expect(await valueIn(await withLog(disk, passed))).toBe("8");
  for (let end = bad + 1; end < passed.length; end++) {
    const left = [...passed.slice(0, bad), ...passed.slice(end)];
    // Repeated entries keep the length of the log, which the keyring file would notice first.
    while (left.length < passed.length) left.push(passed[passed.length - 1]);
    expect([end, await valueIn(await withLog(disk, left))]).toEqual([end, "LOG_HISTORY_BROKEN"]);
  }
});
