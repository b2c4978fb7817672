// Goal: the format of a log entry's header never changes, and truncated or out-of-range data is
// refused.
// Method: a golden vector, every truncation, and round trips of random headers.
import { createHash } from "node:crypto";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  entryHeaderBytes,
  logDigestOf,
  opcode,
  readEntryHeader,
  writeEntryHeader,
} from "./log-entry.ts";

const sample = {
  keyId: 0x01020304,
  session: 0xf1f2f3f4f5f6f7f8n,
  seq: 0x1_0000_0002,
  previous: Buffer.alloc(32, 0xdd),
};

function encode(header: typeof sample, payload: number): Buffer {
  const entry = Buffer.alloc(entryHeaderBytes + payload, 0xee);
  writeEntryHeader(entry, 0, header);
  return entry;
}

test("log entry: the header has the documented bytes", () => {
  expect(encode(sample, 1).toString("hex")).toBe(
    ["01", "01020304", "f1f2f3f4f5f6f7f8", "0000000100000002", "dd".repeat(32), "ee"].join(""),
  );
  expect(opcode).toEqual({
    batch: 1,
    hlcCeiling: 2,
    registration: 3,
    bootstrap: 4,
    keyring: 5,
  });
});

test("log entry: truncated headers and headers without payload are refused", () => {
  const whole = encode(sample, 0);
  const cut = expect.objectContaining({ code: "FORMAT_TRUNCATED" });
  for (let size = 0; size <= whole.length; size++)
    expect(() => readEntryHeader(whole.subarray(0, size))).toThrow(cut);
});

test("log entry: unknown versions and numbers above 2^53 are refused", () => {
  for (let version = 0; version < 256; version++) {
    const entry = encode(sample, 1);
    entry[0] = version;
    if (version === 1) expect(readEntryHeader(entry)).toEqual(sample);
    else
      expect(() => readEntryHeader(entry)).toThrow(
        expect.objectContaining({ code: "FORMAT_VERSION" }),
      );
  }
  const entry = encode(sample, 1);
  entry.writeUInt32BE(0x200000, 13);
  expect(() => readEntryHeader(entry)).toThrow(expect.objectContaining({ code: "FORMAT_RANGE" }));
});

test("log entry: random headers round-trip, and invalid numbers are not written", async () => {
  const header = fc.record({
    keyId: fc.nat(0xffff_ffff),
    session: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
    seq: fc.maxSafeNat(),
    previous: fc.uint8Array({ minLength: 32, maxLength: 32 }).map((bytes) => Buffer.from(bytes)),
  });
  await fc.assert(
    fc.property(header, fc.integer({ min: 1, max: 50 }), (one, payload) => {
      expect(readEntryHeader(encode(one, payload))).toEqual(one);
    }),
  );
  for (const seq of [-1, 1.5, 2 ** 53]) expect(() => encode({ ...sample, seq }, 1)).toThrow();
});

test("log digest: depends on every byte except ciphertext, which the tag covers", () => {
  const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();
  for (const keyId of [0, 5]) {
    const entry = encode({ ...sample, keyId }, 40);
    const digest = logDigestOf(entry, sha256);
    for (let at = 0; at < entry.length; at++) {
      const changed = Buffer.from(entry);
      changed[at]! ^= 1;
      const isText = keyId !== 0 && at >= entryHeaderBytes && at < entry.length - 16;
      expect(logDigestOf(changed, sha256).equals(digest)).toBe(isText);
    }
  }
  const short = Buffer.from([1, 0, 0, 0, 2]);
  expect(logDigestOf(short, sha256)).toEqual(sha256(short));
});
