// Goal: a batch is durable when it is reported, and a failed sync never passes for a full disk.
import { expect, test } from "vitest";
import { checkDurability, textAt } from "../../platform/testing/durability.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import type { BatchFailure } from "./batch-file.ts";
import { BatchFile } from "./batch-file.ts";
import { blockBytes } from "./framing.ts";

const blockOf = (disk: MemoryDisk): Buffer => disk.alignedBuffer(blockBytes).fill("b");
const writes = ["write", "writeOnLoop"] as const;

const write = (file: BatchFile, how: (typeof writes)[number], block: Buffer, position: number) =>
  new Promise<BatchFailure | null>((done) => file[how](block, position, done));

test.for([
  ["direct I/O", true, true],
  ["direct I/O turned off", true, false],
  ["no support for direct I/O", false, true],
] as const)("batch file: each change is durable when it ends, with %s", async ([, has, wants]) => {
  for (const how of [...writes, "writeNow", "truncate"] as const) {
    const disk = new MemoryDisk({ direct: has });
    disk.replaceFile("/f", Buffer.from("old"));
    const expected = how === "truncate" ? "o" : String(blockOf(disk));
    await checkDurability({
      disk,
      async run(on) {
        const file = BatchFile.open(on, "/f", "write", wants);
        if (how === "truncate") file.truncate(1);
        else if (how === "writeNow") file.writeNow(blockOf(on), 0);
        else expect(await write(file, how, blockOf(on), 0)).toBeNull();
      },
      check: (found, { isDone }) => isDone && expect(textAt(found, "/f"), how).toBe(expected),
    });
  }
});

test.for(writes)("batch file: %s may be retried only if the write found no space", async (how) => {
  const disk = new MemoryDisk({ direct: false });
  const file = BatchFile.open(disk, "/f", "create");
  for (const [operation, code, full] of [
    ["write", "ENOSPC", true],
    ["write", "EIO", false],
    ["sync", "ENOSPC", false],
  ] as const) {
    disk.fail(operation, code);
    expect(await write(file, how, blockOf(disk), 0)).toMatchObject({ full, cause: { code } });
  }
});
