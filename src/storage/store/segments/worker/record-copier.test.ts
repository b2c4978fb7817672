// Goal: the copier copies exactly the requested records, unchanged, and reads little else.
// Method: segments made by the real writer. Bytes are changed as an attacker with access to the
// disk could, with correct checksums. A wrapper counts the bytes read.

import { beforeEach, expect, test } from "vitest";
import type { Disk, DiskFile } from "../../../../base/ports.ts";
import {
  keyRecord,
  recordHeaderBytes,
  recordTextAt,
  sealedPutOverhead,
} from "../../../../formats/codec/record.ts";
import { fileSeed, frameHeaderBytes, writeFrameHeader } from "../../../../formats/files/framing.ts";
import { pieceEnd, pieceStart } from "../../../../formats/files/outer-layer.ts";
import { nodePrimitives } from "../../../../platform/crypto/node.ts";
import { MemoryDisk } from "../../../../platform/testing/memory-disk.ts";
import { HintEntries } from "../format/hint.ts";
import { FileKeys } from "../format/segment-keys.ts";
import { CopyReader, copyExpired, copyWhole } from "./record-copier.ts";
import { SegmentRun } from "./run.ts";
import { placeRow } from "./run-progress.ts";
import { scanSegment } from "./segment-scan.ts";
import { SegmentWriter } from "./segment-writer.ts";

const number = 7;
const commit = { number: 1, appliedIndex: 2, logDigest: Buffer.alloc(32, 3), commitTs: 5n };
const prefix = Buffer.alloc(8);
const key = Buffer.alloc(16, 9);
const bodyBytes = 100;
const outerKey = Buffer.alloc(0);

let disk: MemoryDisk;
let places: Uint32Array;
let keyId = 5;
/** The MACs of the records of an unencrypted segment. */
let proofs: Buffer;

function offsetOf(record: number): number {
  return places[record * placeRow];
}

function lengthOf(record: number): number {
  return places[record * placeRow + 1];
}

/** Writes puts of one key (body n is filled with byte n), then a tombstone and a control record. */
function write(puts: number, under = 5): void {
  keyId = under;
  disk = new MemoryDisk();
  disk.makeDirectory("/d");
  const plan = {
    path: "/d/7",
    hintPath: "/d/7.hint",
    directory: "/d",
    number,
    keyId,
    prefix,
    node16: 1,
    epoch: 1,
    header: Buffer.alloc(4096, 1),
    chainMac: Buffer.alloc(32, 4),
    subkey: Buffer.alloc(96, 2),
    macKey: Buffer.alloc(32, 3),
    outerKey,
    sealsMax: 1 << 20,
  };
  const writer = new SegmentWriter(disk, nodePrimitives, plan, new HintEntries());
  const run = new SegmentRun(disk, 1 << 20);
  for (let n = 0; n < puts; n++) {
    const at = run.put(key, 0, keyRecord, 1, 77, 9n, bodyBytes);
    run.buffer.fill(n, at, at + bodyBytes);
  }
  run.tombstone(key, 0, keyRecord, 1, 9n);
  run.control(1, false, Buffer.from("name"), Buffer.from("value"));
  const image = { buffer: run.buffer, end: run.bytes, sequence: 1, compress: false };
  places = writer.write(image, commit).places;
  writer.close();
  const keys = new FileKeys(nodePrimitives, { macKey: Buffer.alloc(32, 3), outerKey });
  const chain = { chainNumber: 0, chainMac: Buffer.alloc(32, 4) };
  const target = { path: "/d/7", number, sealed: keyId !== 0, closed: null, ...chain };
  ({ proofs } = scanSegment(disk, target, keys));
}

function reader(from: Disk = disk, cold = false): CopyReader {
  const key = Buffer.alloc(32, keyId === 0 ? 3 : 2);
  const source = { path: "/d/7", number, keyId, key, outerKey, prefix, cold };
  return new CopyReader(from, nodePrimitives, source);
}

/** Returns the record headers currently on disk. */
function headers(records: readonly number[]): Buffer {
  const file = disk.readFile("/d/7");
  const at = (record: number) => offsetOf(record) + frameHeaderBytes;
  return Buffer.concat(records.map((n) => file.subarray(at(n), at(n) + recordHeaderBytes)));
}

function copy(
  records: readonly number[],
  known: Buffer,
  how: (record: number) => number = () => copyWhole,
  from: Disk = disk,
  cold = false,
  controls: Buffer[] = [],
): Buffer {
  const rows = records.flatMap((n) => [offsetOf(n), lengthOf(n), how(n)]);
  const table = Uint32Array.from(rows);
  const proved = records.map((n) => proofs.subarray(n * 32, (n + 1) * 32));
  const list = { table, headers: known, proofs: Buffer.concat(proved), controls };
  const image = Buffer.alloc(CopyReader.imageBytes(list));
  const source = reader(from, cold);
  try {
    return image.subarray(0, source.copy(list, image));
  } finally {
    source.close();
  }
}

/** Changes the frame of a record in place and corrects its checksum. */
function change(record: number, edit: (frame: Buffer) => void): void {
  const frame = Buffer.from(
    disk.readFile("/d/7").subarray(offsetOf(record), offsetOf(record) + 16 + lengthOf(record)),
  );
  edit(frame);
  writeFrameHeader(frame, 0, lengthOf(record), fileSeed(number), offsetOf(record), 4096);
  const file = disk.open("/d/7", { mode: "write" });
  file.write(frame, offsetOf(record));
  file.close();
}

beforeEach(() => write(20));

test("copy: records are copied unchanged, expired ones become tombstones", () => {
  const expired = (n: number) => (n === 3 ? copyExpired : copyWhole);
  const control = Buffer.from("a control record");
  const laid = copy([2, 3, 20], headers([2, 3, 20]), expired, disk, false, [control]);
  let at = 0;
  const next = (): Buffer => {
    const from = at + frameHeaderBytes;
    at = from + laid.readUInt32BE(at);
    return laid.subarray(from, at);
  };
  const put = next();
  expect(put.length).toBe(sealedPutOverhead + bodyBytes);
  expect(put.subarray(0, recordHeaderBytes)).toEqual(headers([2]));
  const text = put.subarray(recordTextAt, recordTextAt + bodyBytes);
  expect(text.every((byte) => byte === 2)).toBe(true);
  const gone = headers([3]);
  gone[0] = 2;
  gone.fill(0, 22, 30);
  expect(next()).toEqual(gone);
  expect(next()).toEqual(headers([20]));
  expect(next()).toEqual(control);
  expect(at).toBe(laid.length);
});

test("copy: another record in its place is refused, even an authentic one of the same key", () => {
  const known = headers([5]);
  const older = disk.readFile("/d/7").subarray(offsetOf(4), offsetOf(4) + 16 + lengthOf(4));
  expect(copy([5], known).length).toBe(frameHeaderBytes + lengthOf(5));
  change(5, (frame) => older.copy(frame));
  expect(() => copy([5], known)).toThrow("STORE_RECORD_DAMAGED");
});

test("copy: a changed tombstone is refused", () => {
  const known = headers([20]);
  change(20, (frame) => frame.fill(8, frameHeaderBytes + 1, frameHeaderBytes + 17));
  expect(() => copy([20], known)).toThrow("STORE_RECORD_DAMAGED");
});

test("copy: a changed body in an unencrypted segment is refused", () => {
  write(20, 0);
  const known = headers([5, 20]);
  const laid = copy([5, 20], known);
  expect(laid.subarray(frameHeaderBytes + recordTextAt).subarray(0, bodyBytes)).toEqual(
    Buffer.alloc(bodyBytes, 5),
  );
  for (const at of [0, bodyBytes - 1]) {
    write(20, 0);
    change(5, (frame) => frame[frameHeaderBytes + recordHeaderBytes + at]!++);
    expect(() => copy([5, 20], known)).toThrow("STORE_RECORD_DAMAGED");
  }
});

test("copy: nearby records are read together, and large gaps are skipped", () => {
  write(2000);
  const counted: number[] = [];
  const counting = Object.create(disk, {
    open: {
      value: (...all: Parameters<Disk["open"]>): DiskFile => {
        const file = disk.open(...all);
        const read = file.read.bind(file);
        file.read = (target, position) => {
          counted.push(target.length);
          return read(target, position);
        };
        return file;
      },
    },
  }) as Disk;
  const near = [10, 11, 13, 20];
  const far = [500, 1000];
  const all = [...near, ...far];
  copy(all, headers(all), undefined, counting);
  const frame = frameHeaderBytes + lengthOf(0);
  const span = (first: number, last = first) =>
    pieceEnd(offsetOf(last) + frame) - pieceStart(offsetOf(first));
  expect(counted).toEqual([span(10, 20), span(500), span(1000)]);
  counted.length = 0;
  copy(all, headers(all), undefined, counting, true);
  expect(counted).toEqual([span(10, 1000)]);
});
