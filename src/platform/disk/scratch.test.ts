// Goal: a scratch disk behaves like any other, but its files are useless without its key.
import { expect, test } from "vitest";
import { systemRandom } from "../crypto/random.ts";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { ScratchDisk } from "./scratch.ts";
import { diskSuite } from "./suite.ts";

function scratchOn(inner: MemoryDisk): ScratchDisk {
  inner.makeDirectory("/space");
  return ScratchDisk.ephemeral(inner, systemRandom, "/space");
}

diskSuite("scratch", () => ({
  disk: scratchOn(new MemoryDisk()),
  directory: "/space",
  cleanUp() {},
}));

test("scratch: each file has its own key stream, which another key cannot reproduce", async () => {
  const inner = new MemoryDisk();
  const disk = scratchOn(inner);
  const text = Buffer.from("a wrapped data key, and more than one block");
  disk.replaceFile("/space/a", text);
  await disk.replaceFileAsync("/space/b", text);
  await disk.appendAsync("/space/c", text.subarray(0, 21));
  await disk.appendAsync("/space/c", text.subarray(21));
  const other = scratchOn(inner);
  const bodies = new Set([text.toString("hex")]);
  for (const [path, stored] of inner.contents()) {
    bodies.add(stored.subarray(-text.length).toString("hex"));
    expect(disk.readFile(path)).toEqual(text);
    expect(other.readFile(path)).not.toEqual(text);
    expect([disk.canRead(path), other.canRead(path)]).toEqual([true, false]);
  }
  expect(bodies.size).toBe(4);
});
