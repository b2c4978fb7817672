// Goal: both implementations behave alike and produce the same bytes.

import { mkdtempSync, openSync, rmSync, writeFileSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { join } from "node:path";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Worker } from "node:worker_threads";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { DiskFile } from "../../base/ports.ts";
import { alignedBuffer } from "../disk/aligned.ts";
import { NodeDisk } from "../disk/disk.ts";
import { loadNative } from "../native/native.ts";
import { nativePrimitives } from "./native.ts";
import { loadPrimitives } from "./primitives.ts";
import { primitivesSuite } from "./suite.ts";

const node = loadPrimitives("node");
primitivesSuite(node);

test("primitives: node:crypto replaces a missing addon unless native is forced", () => {
  if (loadNative() === null) {
    expect(() => loadPrimitives("native")).toThrow(/not available/);
    expect(loadPrimitives().kind).toBe("node");
  } else expect(loadPrimitives().kind).toBe("native");
});

describe("with the addon", { tags: "addon" }, () => {
  const addon = loadNative()!;
  const native = loadPrimitives();
  primitivesSuite(native);

  test("primitives: both implementations produce the same bytes", async () => {
    const bytes = (maxLength: number) => fc.uint8Array({ maxLength });
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 32, maxLength: 32 }),
        bytes(256),
        bytes(600),
        bytes(3000),
        (key, prefix, aad, text) => {
          const outputs = [native, node].map((primitives) => {
            const buffer = Buffer.concat([aad, key.subarray(0, 12), text, Buffer.alloc(16 + 32)]);
            primitives.aead(key, prefix).seal(buffer, 0, aad.length, text.length);
            const signed = buffer.length - 32;
            primitives.mac(text).sign(buffer, 0, signed, buffer, signed, 32);
            return buffer;
          });
          expect(outputs[0]!.equals(outputs[1]!)).toBe(true);
        },
      ),
      { numRuns: 150, endOnFailure: true },
    );
  });

  test("native: many keys can be used at the same time", () => {
    const buffer = Buffer.alloc(64);
    const macs = Array.from({ length: 300 }, (_, i) => native.mac(Buffer.from([i & 255, i >> 8])));
    macs.forEach((mac, i) => {
      const expected = Buffer.alloc(32);
      node.mac(Buffer.from([i & 255, i >> 8])).sign(buffer, 32, 8, expected, 0, 32);
      mac.sign(buffer, 32, 8, buffer, 0, 32);
      expect(buffer.subarray(0, 32).equals(expected)).toBe(true);
    });
    for (const mac of macs) mac.dispose();
  });

  test("native: a garbage-collected key is zeroed and freed without dispose", {
    tags: "slow",
  }, async () => {
    const freed: number[] = [];
    const dispose = (key: number) => {
      freed.push(key);
      addon.dispose(key);
    };
    const spied = nativePrimitives({ ...addon, dispose });
    for (let i = 0; i < 50; i++) {
      spied.mac(Buffer.alloc(32));
      spied.aead(Buffer.alloc(32), Buffer.alloc(0));
    }
    setFlagsFromString("--expose-gc");
    const collect = runInNewContext("gc") as () => void;
    for (let turn = 0; turn < 50 && freed.length < 90; turn++) {
      collect();
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(freed.length).toBeGreaterThanOrEqual(90);
    expect(new Set(freed).size).toBe(freed.length);
  });

  test("native: a worker thread has its own keys", { tags: "slow" }, async () => {
    const url = JSON.stringify(new URL("./primitives.ts", import.meta.url).href);
    const source = `
      const { parentPort } = require("node:worker_threads");
      import(${url}).then(({ loadPrimitives }) => {
        const out = Buffer.alloc(32);
        loadPrimitives("native").mac(Buffer.alloc(32, 1)).sign(out, 0, 32, out, 0, 32);
        parentPort.postMessage(out.toString("hex"));
      });`;
    const answers = [1, 2].map(
      () =>
        new Promise((resolve, reject) => {
          const worker = new Worker(source, { eval: true, execArgv: [] });
          worker.once("message", resolve).once("error", reject);
        }),
    );
    const expected = Buffer.alloc(32);
    node.mac(Buffer.alloc(32, 1)).sign(expected, 0, 32, expected, 0, 32);
    expect(await Promise.all(answers)).toEqual([
      expected.toString("hex"),
      expected.toString("hex"),
    ]);
  });

  test("native: pread fills part of a buffer and returns errors as a negated errno", () => {
    const directory = mkdtempSync(join(tmpdir(), "strongroom-native-"));
    writeFileSync(join(directory, "a"), "hello world");
    const fd = openSync(join(directory, "a"), "r");
    const target = Buffer.alloc(8, ".");
    expect(addon.pread(fd, target, 2, 5, 6)).toBe(5);
    expect(target.toString()).toBe("..world.");
    expect(addon.pread(fd, target, 0, 8, 100)).toBe(0);
    expect(addon.pread(999_999, target, 0, 8, 0)).toBeLessThan(0);
    for (const wrong of [-1, 0.5, Number.NaN, 2 ** 32]) {
      expect(() => addon.pread(wrong, target, 0, 1, 0)).toThrow(RangeError);
      expect(() => addon.pread(fd, target, wrong, 1, 0)).toThrow(RangeError);
      expect(() => addon.pread(fd, target, 0, wrong, 0)).toThrow(RangeError);
    }
    expect(() => addon.pread(fd, target, 4, 5, 0)).toThrow(RangeError);
    target.fill(".");
    const rows = Uint32Array.of(
      ...[fd, 0, 3, 2, 9],
      ...[999_999, 3, 1, 0, 9],
      ...[fd, 4, 3, 10, 9],
    );
    addon.preadMany(target, rows, 3);
    expect(target.toString()).toBe("llo.d...");
    expect([rows[4], rows[9]! | 0, rows[14]! | 0]).toEqual([3, -9, -constants.errno.EAGAIN]);
    expect(() => addon.preadMany(target, rows, 4)).toThrow(RangeError);
    for (const place of [0, 1, 2]) {
      const wrong = rows.map((value, at) => (at === place ? 0xffff_ffff : value));
      expect(() => addon.preadMany(target, wrong, 3)).toThrow(RangeError);
    }
    expect(() => addon.preadMany(target, new Int32Array(5) as never, 1)).toThrow(TypeError);
    expect(() => addon.pread(fd, "text" as never, 0, 0, 0)).toThrow(TypeError);
    rmSync(directory, { recursive: true });
  });

  test("native: a read says that it would wait, until a thread has loaded it", async () => {
    const directory = mkdtempSync(join(tmpdir(), "strongroom-native-"));
    const disk = new NodeDisk();
    const pages = disk.alignedBuffer(8192);
    pages.fill("strongroom");
    const found = ["a", "b"].map((name) => {
      const written = disk.open(join(directory, name), { mode: "create", direct: true });
      written.write(pages, 0);
      written.close();
      const file = disk.open(join(directory, name), { mode: "read" });
      return { file, past: written.direct };
    });
    const [one, other] = found.map(({ file }) => file) as [DiskFile, DiskFile];
    const target = Buffer.alloc(10);
    const first = addon.preadCached(one.fd, target, 0, 10, 4090);
    // Some filesystems cannot report it. Without direct writes the data is already cached.
    expect([10, -constants.errno.EAGAIN]).toContain(first);
    expect(found[0]!.past || first === 10).toBe(true);
    const rows = Uint32Array.of(other.fd, 0, 10, 4090, 9);
    addon.preadMany(target, rows, 1);
    // The kernel may have cached either page anyway.
    expect(found[1]!.past ? [10, -constants.errno.EAGAIN] : [10]).toContain(rows[4] | 0);
    one.read(target, 4090);
    const fetch = (position: number) => new Promise((done) => other.loadAsync(position, 10, done));
    const many = await Promise.all([...Array(100).fill(4090), 8190].map(fetch));
    expect(many).toEqual([...Array(100).fill(true), false]);
    for (const file of [one, other]) {
      target.fill(0);
      expect(addon.preadCached(file.fd, target, 0, 10, 4090)).toBe(10);
      expect(target.toString()).toBe("strongroom");
      file.close();
    }
    expect(() => addon.preadCached(0, target, 4, 7, 0)).toThrow(RangeError);
    expect(addon.preadCached(999_999, target, 0, 10, 0)).toBe(-constants.errno.EBADF);
    rmSync(directory, { recursive: true });
  });

  test("native: aligned memory begins on a page boundary", () => {
    for (const bytes of [1, 4096, 4097, 2 ** 20, 2 ** 24])
      expect(addon.pageOffset(alignedBuffer(bytes))).toBe(0);
    expect(addon.pageOffset(alignedBuffer(8192).subarray(100))).toBe(100);
  });
});
