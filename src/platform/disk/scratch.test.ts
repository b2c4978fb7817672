// Goal: a scratch disk behaves like any other, but its files are useless without its key.
// @module-tag slow
import { expect, test } from "vitest";
import { systemRandom } from "../crypto/random.ts";
import { MemoryDisk } from "../testing/memory-disk.ts";
import { CounterMode } from "./counter-mode.ts";
import { ScratchDisk } from "./scratch.ts";
import { fromSectors, headerBytes } from "./scratch-file.ts";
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

test("scratch: no overwrite, truncation or lost write makes a key stream repeat", () => {
  const inner = new MemoryDisk();
  const disk = scratchOn(inner);
  const zeros = Buffer.alloc(32);
  const streams = new Set<string>();
  let file = disk.open("/space/a", { mode: "create" });
  const writeZeros = (): void => {
    file.write(zeros, 100);
    streams.add(inner.readFile("/space/a").subarray(-zeros.length).toString("hex"));
  };
  writeZeros();
  writeZeros();
  file.truncate(100);
  const beforeWrite = inner.readFile("/space/a");
  writeZeros();
  file.close();
  inner.replaceFile("/space/a", beforeWrite);
  file = disk.open("/space/a", { mode: "write" });
  writeZeros();
  expect(streams.size).toBe(4);
});

test("scratch: no two sectors share any part of a key stream", () => {
  const inner = new MemoryDisk();
  const disk = scratchOn(inner);
  const zeros = Buffer.alloc(16_000);
  disk.replaceFile("/space/replaced", zeros);
  const file = disk.open("/space/appended", { mode: "create" });
  for (const position of [0, zeros.length, 3 * zeros.length]) file.write(zeros, position);
  for (const path of ["/space/replaced", "/space/appended"]) {
    const blocks = inner.readFile(path).toString("hex", headerBytes).match(/.{32}/g);
    expect(new Set(blocks).size, path).toBe(blocks?.length);
  }
});

test("scratch: the header of a file does not contain its key", () => {
  const inner = new MemoryDisk();
  const text = Buffer.from("a wrapped data key");
  scratchOn(inner).replaceFile("/space/a", text);
  const stored = inner.readFile("/space/a");
  for (let at = 0; at + 32 <= headerBytes; at += 16) {
    using cipher = new CounterMode(Buffer.from(stored.subarray(at, at + 32)));
    expect(fromSectors(cipher, stored.subarray(headerBytes))).not.toEqual(text);
  }
});

test("scratch: an append leaves alone the bytes that another thread may be reading", () => {
  const inner = new MemoryDisk();
  const file = scratchOn(inner).open("/space/a", { mode: "create" });
  file.write(Buffer.alloc(5000), 0);
  const before = inner.readFile("/space/a");
  file.write(Buffer.alloc(5000), 5000);
  expect(inner.readFile("/space/a").subarray(0, before.length)).toEqual(before);
});

test("scratch: changes around sector boundaries act as on a plain file", async () => {
  const disk = scratchOn(new MemoryDisk());
  const files = ["/space/a", "/plain"].map((path) => disk.open(path, { mode: "create" }));
  const edges = [0, 1, 4079, 4080, 4081, 8160, 9000];
  const pairs = edges.flatMap((position) => edges.slice(1).map((bytes) => [position, bytes]));
  for (const size of edges)
    for (const [position, bytes] of pairs) {
      const data = systemRandom.public(bytes);
      const seen: string[] = [];
      for (const file of files) {
        file.truncate(size);
        const write = (at: number) => new Promise((done) => file.writeAsync(data, at, done));
        expect(await Promise.all([position, position + bytes].map(write))).toEqual([null, null]);
        const part = Buffer.alloc(bytes);
        const sizes = [file.read(part, size), file.size(), disk.status(file.path)?.bytes];
        seen.push(`${sizes} ${part.toString("hex")} ${disk.readFile(file.path).toString("hex")}`);
      }
      expect(seen[0] === seen[1], `${size} ${position} ${bytes}`).toBe(true);
    }
});
