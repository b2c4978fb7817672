// Goal: an encrypted record or entry can only be decrypted unchanged, at its own location and with
// its own key.
// Method: encrypt with the real code, then flip every bit, truncate and move the result; with both
// crypto implementations.
import { describe, expect, test } from "vitest";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { entryHeaderBytes, writeEntryHeader } from "../codec/log-entry.ts";
import {
  keyRecord,
  kindPut,
  recordTextAt,
  sealedPutOverhead,
  writeRecordHeader,
} from "../codec/record.ts";
import { compressText, decompressText } from "./compress.ts";
import { entryTextAt, LogOpener, LogSealer, sealedEntryOverhead } from "./log.ts";
import { logPrefix, storagePrefix } from "./place.ts";
import { RecordOpener, RecordSealer, RecordsOpener, recordPlaceBytes } from "./record.ts";

const place = { cluster: Buffer.alloc(16, 3), group: 1 };
const subkey = Buffer.alloc(96, 5);
const identity = { keyId: 6, node16: 7, epoch: 8 };
const text = Buffer.from("the text of the record");
/** Offset of the record's frame in its segment. */
const offset = 4096;

for (const kind of ["node", "native"] as const)
  describe(`encryption with ${kind} primitives`, {
    tags: kind === "native" ? ["addon"] : [],
  }, () => {
    const primitives = loadPrimitives(kind === "node" ? kind : undefined);

    function sealedRecords(count: number): Buffer[] {
      const sealer = new RecordSealer(primitives, subkey, storagePrefix(place), identity);
      return Array.from({ length: count }, () => {
        const buffer = Buffer.alloc(recordPlaceBytes + sealedPutOverhead + text.length);
        const at = recordPlaceBytes;
        writeRecordHeader(buffer, at, kindPut, Buffer.alloc(16, 1), 0, keyRecord, 2, 3, 4n);
        buffer.set(text, at + recordTextAt);
        sealer.add(buffer, at, text.length, false, offset);
        sealer.sealAll(buffer);
        return buffer.subarray(at);
      });
    }

    function sealedEntry(): Buffer {
      const sealer = new LogSealer(primitives, subkey, logPrefix(place), identity);
      const buffer = Buffer.alloc(sealedEntryOverhead + text.length);
      writeEntryHeader(buffer, 0, {
        keyId: 6,
        session: 11n,
        seq: 12,
        previous: Buffer.alloc(32, 13),
      });
      sealer.seal(buffer, 0, text);
      return buffer;
    }

    /** Decrypts a copy and returns the body. */
    function open(record: Buffer, length = record.length, at = offset, by = opener): Buffer {
      const copy = Buffer.concat([Buffer.alloc(recordPlaceBytes), record]);
      by.open(copy, recordPlaceBytes, length, at);
      return copy.subarray(by.bodyStart, by.bodyEnd);
    }

    const opener = new RecordOpener(primitives, subkey, storagePrefix(place), identity.keyId);
    const logOpener = new LogOpener(primitives, subkey, logPrefix(place), identity.keyId);

    test("confidentiality: no plaintext is stored, and equal texts differ", () => {
      const [one, other] = sealedRecords(2);
      expect(one!.includes(text)).toBe(false);
      expect(one!.subarray(recordTextAt).equals(other!.subarray(recordTextAt))).toBe(false);
      expect(sealedEntry().includes(text)).toBe(false);
    });

    test("confidentiality: two copies of a sealer use different nonces for different texts", () => {
      const nonces = (): string[] => [
        sealedRecords(1)[0].toString("hex", recordTextAt - 12, recordTextAt),
        sealedEntry().toString("hex", entryTextAt - 12, entryTextAt),
      ];
      const before = nonces();
      text[0] ^= 1;
      expect(new Set([...before, ...nonces()]).size).toBe(4);
    });

    test("a record and an entry decrypt to the original text", () => {
      expect(open(sealedRecords(1)[0]!).equals(text)).toBe(true);
      const entry = sealedEntry();
      expect(logOpener.open(entry, 0, entry.length)).toBe(text.length);
      expect(entry.subarray(entryTextAt, entryTextAt + text.length).equals(text)).toBe(true);
    });

    test("integrity: every flipped bit and every truncation is refused", () => {
      const record = sealedRecords(1)[0]!;
      const entry = sealedEntry();
      for (let bit = 0; bit < record.length * 8; bit++) {
        const copy = Buffer.from(record);
        copy[bit >> 3]! ^= 1 << (bit & 7);
        expect(() => open(copy)).toThrow(/CRYPTO_/);
      }
      for (let bit = 0; bit < entry.length * 8; bit++) {
        const copy = Buffer.from(entry);
        copy[bit >> 3]! ^= 1 << (bit & 7);
        expect(() => logOpener.open(copy, 0, copy.length)).toThrow(/CRYPTO_/);
      }
      for (let length = 46; length < record.length; length++)
        expect(() => open(record, length)).toThrow(/CRYPTO_/);
      for (let length = entryHeaderBytes; length < entry.length; length++)
        expect(() => logOpener.open(Buffer.from(entry), 0, length)).toThrow(/CRYPTO_/);
    });

    test("move-integrity: data from another group, cluster or use is refused", () => {
      const record = sealedRecords(1)[0]!;
      for (const prefix of [
        storagePrefix({ ...place, group: 2 }),
        storagePrefix({ ...place, cluster: Buffer.alloc(16, 4) }),
        logPrefix(place),
      ]) {
        const other = new RecordOpener(primitives, subkey, prefix, identity.keyId);
        expect(() => open(record, record.length, offset, other)).toThrow(/CRYPTO_TAG_MISMATCH/);
      }
    });

    test("move-integrity: a record is refused at any other offset of its segment", () => {
      const record = sealedRecords(1)[0]!;
      for (const other of [0, offset - 1, offset + 1, offset + 4096, 0xffff_f000])
        expect(() => open(record, record.length, other)).toThrow(/CRYPTO_TAG_MISMATCH/);
      const many = new RecordsOpener(primitives, 2);
      const both = Buffer.alloc(2 * (recordPlaceBytes + record.length));
      for (const [n, position] of [offset, offset + 1].entries()) {
        const at = n * (recordPlaceBytes + record.length) + recordPlaceBytes;
        record.copy(both, at);
        many.add(opener, both, at, record.length, position);
      }
      many.openAll(both);
      expect([many.opened(0), many.opened(1)]).toEqual([true, false]);
    });
  });

test("decompression has a size limit", () => {
  const long = Buffer.alloc(100_000, "ab");
  const packed = compressText(long)!;
  expect(packed.length).toBeLessThan(1000);
  expect(decompressText(packed, long.length).equals(long)).toBe(true);
  expect(() => decompressText(packed, long.length - 1)).toThrow(/FORMAT_RANGE/);
  expect(() => decompressText(Buffer.from("no zstd"), 100)).toThrow(/FORMAT_RANGE/);
  expect(compressText(Buffer.alloc(4095))).toBeNull();
});
