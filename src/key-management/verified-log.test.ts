// Goal: a serving node that verifies itself detects a log that was replaced on disk, even though
// each entry is well-formed.
// Method: change the last entry in place, with a correct checksum, to one that no key can decrypt.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { entryHeaderBytes, opcode } from "../formats/codec/log-entry.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { framesOf, withBody } from "../storage/store/testing/frames.ts";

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
