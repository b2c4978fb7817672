// Goal: a serving node that verifies itself detects a log that was replaced on disk, even though
// each entry is well-formed.
// Method: change the last entry in place, with a correct checksum, to one that no key can decrypt.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { entryHeaderBytes, entryHeaderIn, opcode } from "../formats/codec/log-entry.ts";
import { fresh, openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import type { LogEntry } from "../storage/log/log.ts";
import { framesOf, withBody } from "../storage/store/testing/frames.ts";
import { openSingle } from "./testing/group.ts";

/** In the body of a frame: first index, count and length stand before the entry. */
const entryAt = 8 + 4 + 4;

/** Changes the last entry of the log, which is alone in its frame. */
function changeLast(disk: MemoryDisk, change: (entry: Buffer) => void): void {
  const name = disk.list("/data/log").find((one) => one.endsWith(".log")) as string;
  const frame = framesOf(disk.readFile(`/data/log/${name}`)).at(-1);
  if (frame === undefined) throw new Error("an empty log");
  change(frame.body.subarray(entryAt));
  const changed = withBody(Number.parseInt(name, 10), frame, frame.body);
  disk.open(`/data/log/${name}`, { mode: "write" }).write(changed, frame.offset);
}

const changes: Record<string, (entry: Buffer) => void> = {
  "of an unknown session": (entry) => entry.fill(7, 5, 13),
  "in clear": (entry) => entry.fill(0, 1, 5).fill(opcode.batch, entryHeaderBytes),
};

test.each(Object.entries(changes))(
  "verification: a last entry %s, put there by an attacker, is found",
  async (_, change) => {
    const disk = new MemoryDisk();
    const node = await openTestNode(disk, { flushIntervalMs: 1e9, flushBytes: 1 << 20 });
    for (let n = 0; n < 5; n++) await node.run("set", `k${n}`, "v");
    const found = async (): Promise<string[]> => {
      let codes: string[] = [];
      for await (const { findings } of node.node.verify(0))
        codes = findings.map(({ code }) => code);
      return codes;
    };
    expect(await found()).toEqual([]);
    changeLast(disk, change);
    expect(await found()).toEqual(["LOG_HISTORY_BROKEN"]);
    await node.node.close();
  },
);

test("verification: it checks the tag or MAC of each entry, and the link to the next", async () => {
  const { node, run, keys, replica } = await openSingle();
  await run("set", "k", "v");
  await keys.rotate(fresh(), "storage", 0);
  const { log } = replica;
  const entries: LogEntry[] = [];
  for await (const { index, entry } of log.follow(log.first, log.last))
    entries.push({ index, entry: Buffer.from(entry) });
  const open = vi.spyOn(replica.session, "open");
  await Array.fromAsync(node.verify(0));
  expect(open.mock.calls[0][1].some(Boolean), "the decrypted copy is zeroed").toBe(false);
  const sealed = entries.find(({ entry }) => entryHeaderIn(entry)?.keyId !== 0);
  const corruptions = [
    [sealed, 16, "CRYPTO_TAG_MISMATCH"],
    [entries.at(-2), 32, "LOG_ENTRY_FORGED"],
    [entries.at(-2), 36, "FORMAT_TRUNCATED"],
  ] as const;
  for (const [corrupted, bytes, code] of corruptions) {
    vi.spyOn(log, "follow").mockImplementationOnce(async function* () {
      for (const one of entries)
        yield one === corrupted
          ? { ...one, entry: Buffer.from(one.entry).fill(0, one.entry.length - bytes) }
          : one;
    });
    const reports = await Array.fromAsync(node.verify(0));
    expect(reports.at(-1)?.findings).toMatchObject([{ code }, { code: "LOG_HISTORY_BROKEN" }]);
  }
});
