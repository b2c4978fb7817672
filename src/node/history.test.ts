// Goal: an attacker who can write to the disk but has no keys cannot remove, insert, reorder or
// replace log entries. Only the end of the log can be cut off.
// Method: several starts write a log that the store has not flushed. The test writes selected
// entries to a new log.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import type { GroupId } from "../base/brand.ts";
import { readKeyringFile } from "../control/keeper.ts";
import { bootstrapIn, controlOpcodes, encodeBootstrap, stampOf } from "../formats/codec/control.ts";
import {
  entryHeaderBytes,
  logDigestOf,
  readEntryHeader,
  writeEntryHeader,
} from "../formats/codec/log-entry.ts";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { openSegmentLog, type SegmentLog } from "../storage/log/segments/open.ts";
import { appendOne } from "../storage/log/suite.ts";
import { entriesOf } from "../storage/log/testing/segments.ts";
import { stateFolderOf } from "./state-directory.ts";
import { openTestNode } from "./testing/harness.ts";

/**
 * Keeps all entries in the log. The node has a name, so that it starts without its keyring file.
 */
const late = { flushIntervalMs: 1e9, flushBytes: 1 << 20, nodeId: "node-a" };

function logOf(disk: MemoryDisk): SegmentLog {
  return openSegmentLog({
    disk,
    directory: "/data/log",
    cluster: readKeyringFile(disk, "/data")?.document.cluster as never,
    group: 0 as GroupId,
    scheduler: systemScheduler,
  });
}

/** Starts a node, adds 1 to `n`, and kills the node. */
async function live(disk: MemoryDisk): Promise<MemoryDisk> {
  const node = await openTestNode(disk, late);
  await node.run("incr", "n");
  const killed = disk.fork({ kind: "kept" });
  await node.node.close();
  return killed;
}

/**
 * The same disk with a log of only these entries.
 * @param keepsState - If false, the log must reveal the attack without the recorded position.
 */
async function withLog(
  disk: MemoryDisk,
  entries: readonly Buffer[],
  keepsState = false,
): Promise<MemoryDisk> {
  const changed = disk.fork({ kind: "kept" });
  if (!keepsState) changed.unlink(`${stateFolderOf("/state", "/data")}/data.json`);
  for (const name of changed.list("/data/log")) changed.unlink(`/data/log/${name}`);
  const log = logOf(changed);
  for (const entry of entries) expect((await appendOne(log, entry)).error).toBeNull();
  await log.close();
  return changed;
}

/** The value of `n` after a start, or the error code if the start fails. */
async function valueIn(disk: MemoryDisk): Promise<string> {
  try {
    const node = await openTestNode(disk, late);
    const { state } = node.node.status();
    const value = state === "halted" ? "halted" : (await node.run("get", "n")).slice(4, -2);
    await node.node.close();
    return value;
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

async function threeIncarnations(): Promise<{ disk: MemoryDisk; entries: Buffer[] }> {
  let disk = new MemoryDisk();
  for (let incarnation = 0; incarnation < 3; incarnation++) disk = await live(disk);
  return { disk, entries: entriesOf(logOf(disk)) };
}

test("integrity: only the last entries can be removed from the log", async () => {
  const { disk, entries } = await threeIncarnations();
  expect(await valueIn(await withLog(disk, entries))).toBe("3");
  expect(await valueIn(await withLog(disk, entries.slice(0, -1)))).toBe("2");
  for (let at = 0; at < entries.length - 1; at++) {
    const left = entries.filter((_, index) => index !== at);
    expect(await valueIn(await withLog(disk, left))).toMatch(
      /^(LOG_HISTORY_BROKEN|SIDECAR_(NEWER|CONFLICT))$/,
    );
  }
});

test("integrity: repeated, swapped and renumbered entries are refused", async () => {
  const { disk, entries } = await threeIncarnations();
  const last = entries.length - 1;
  const swapped = [...entries];
  swapped[last - 1] = entries[last];
  swapped[last] = entries[last - 1];
  const repeated = [...entries, entries[last]];
  for (const changed of [swapped, repeated])
    expect(await valueIn(await withLog(disk, changed))).toBe("LOG_HISTORY_BROKEN");
  // The attacker also corrects the digests behind the removed entry.
  const { sha256 } = loadPrimitives();
  const corrected = entries.filter((_, index) => index !== last - 3).map((one) => Buffer.from(one));
  for (let at = 1; at < corrected.length; at++)
    logDigestOf(corrected[at - 1] as Buffer, sha256).copy(corrected[at] as Buffer, 21);
  expect(await valueIn(await withLog(disk, corrected))).toMatch(/^(LOG_ENTRY_FORGED|halted)$/);
});

test("integrity: the session of a cloned node is refused behind newer entries", async () => {
  const disk = await live(new MemoryDisk());
  const clone = entriesOf(logOf(await live(disk.fork({ kind: "kept" }))));
  const own = await live(disk);
  const entries = entriesOf(logOf(own));
  const common = entriesOf(logOf(disk)).length;
  const merged = [...entries, ...clone.slice(common)];
  expect(await valueIn(await withLog(own, merged))).toBe("LOG_HISTORY_BROKEN");
});

test("integrity: a log that begins with copied wrapped keys is refused", async () => {
  const { disk, entries } = await threeIncarnations();
  const first = entries[0];
  const bootstrap = bootstrapIn(first);
  if (bootstrap === null) throw new Error("no bootstrap");
  const stamp = stampOf(first.subarray(entryHeaderBytes + 1));
  const body = encodeBootstrap({ ...bootstrap, sealed: false }, stamp);
  const head = first.subarray(0, entryHeaderBytes);
  const tag = first.subarray(-36);
  const forged = Buffer.concat([head, Buffer.from([controlOpcodes.bootstrap]), body, tag]);
  for (const keepsKeyringFile of [true, false]) {
    // The keyring file knows the length of the log.
    const changed = await withLog(disk, [forged, ...(keepsKeyringFile ? entries.slice(1) : [])]);
    for (const name of changed.list("/data/store")) changed.unlink(`/data/store/${name}`);
    if (!keepsKeyringFile) changed.unlink("/data/encryption/keys.json");
    expect(await valueIn(changed)).toMatch(/^(LOG_ENTRY_FORGED|STORE_\w+)$/);
  }
});

test("integrity: an entry without effect cannot stand in for the deletion of a user", async () => {
  const disk = new MemoryDisk();
  const { node } = await openTestNode(disk, late);
  await node.engine.users.set("former", ["on"]);
  await node.engine.users.delete(["former"]);
  const killed = disk.fork({ kind: "kept" });
  await node.close();
  const entries = entriesOf(logOf(killed));
  expect(await valueIn(await withLog(killed, entries, true))).toBe("");
  // An entry that is out of sequence is ignored without being decrypted.
  const deletion = entries[entries.length - 1];
  writeEntryHeader(deletion, 0, { ...readEntryHeader(deletion), seq: 1000 });
  const forged = await withLog(killed, entries, true);
  for (const _ of [1, 2]) expect(await valueIn(forged)).toBe("DATA_DIR_ROLLED_BACK");
});
