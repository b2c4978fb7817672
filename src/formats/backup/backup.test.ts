// Goal: the objects of a backup keep their format, and no changed or moved object is accepted.
// Method: golden digests, then every truncation and every bit flip.
import { expect, test } from "vitest";
import type { Epoch, FullNodeId } from "../../base/brand.ts";
import { isStrongroomError } from "../../base/errors.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { checkZeroing } from "../../platform/testing/zeroing.ts";
import { flipBit } from "../files/testing/bytes.ts";
import type { Base, Content, Progress, RowList } from "./content.ts";
import { zeroDataKeys } from "./content.ts";
import { decodeEntries, entryLabelBytes, putEntryLabel } from "./entries.ts";
import { backupKeyBinding, decodeKeyObject, encodeKeyObject } from "./key.ts";
import { objectName, parseObjectName, recordName } from "./names.ts";
import { chunkBytesMax, openPart, sealedPartBytes, sealPart } from "./part.ts";
import { openRecord, readRecordHeader, recordDigest, sealRecord } from "./record.ts";

const primitives = loadPrimitives();
const filled = (byte: number, length = 32): Buffer => Buffer.alloc(length, byte);
const place = { database: filled(1, 16), group: 2, timeline: "03".repeat(16) };
const key = filled(4);
const part = { writerEpoch: 7, id: "05".repeat(16), bytes: 9, key: filled(6) };
const progress: Progress = {
  timeMs: 1_700_000_000_000,
  lastIndex: 50,
  logDigest: filled(7),
  base: 3,
  usedWriterEpoch: 1,
  gapFrom: { index: 20, timeMs: 21 },
  sessions: [{ dek: 1001, fullNodeId: 8n as FullNodeId, epoch: 1 as Epoch, salt: filled(9) }],
};
const author = {
  nodeId: "n1",
  host: "h",
  dataDir: "/d",
  historyId: "0e".repeat(16),
  generation: 2,
  origin: { kind: "restore", timeline: "0f".repeat(16), index: 5, timeMs: 6 },
} as const;
const contents: readonly Content[] = [
  {
    ...progress,
    kind: "writer-epoch",
    author,
    keys: [{ keyId: 1, purpose: "storage", raw: filled(10) }],
  },
  { ...progress, kind: "entries", count: 1, isFinal: true, inline: filled(11, 20), parts: [part] },
  {
    ...progress,
    kind: "base",
    gapFrom: null,
    bases: [{ index: 40, timeMs: 41, record: 8, writerEpoch: 7 }],
    gaps: [{ from: { index: 1, timeMs: 2 }, to: { index: 3, timeMs: 4 } }],
    baseDigest: filled(12),
    nodeId: "n1",
    version: "1.2.3",
    featureLevel: 1,
    generation: 2,
    slotRows: [["owned", "0-99"]],
    settingRows: null,
    others: [{ group: 1, timeline: "0d".repeat(16) }],
    erasures: [filled(14, 5)],
    manifest: filled(15, 10),
    segments: [{ number: 16, headerMac: filled(17), parts: [part] }],
  },
];

function sealed(content: Content): Buffer {
  const writerEpoch = content.kind === "writer-epoch" ? 8 : 7;
  const header = { ...place, number: 8, previous: filled(18), writerEpoch, salt: filled(19) };
  return sealRecord(primitives, key, header, content);
}

function opened(record: Buffer, number = 8): Content | null {
  try {
    return openRecord(primitives, key, readRecordHeader(record, place, number), record);
  } catch (error) {
    if (!isStrongroomError(error, "BACKUP_OBJECT_DAMAGED")) throw error;
    return null;
  }
}

function sealedPart(text: Buffer, nonceKeys: Buffer | null = filled(22, 64)): Buffer {
  const object = Buffer.alloc(sealedPartBytes(text.length), 0xff);
  const fill = (target: Buffer, from: number) => void text.copy(target, 0, from);
  Array.from(sealPart(primitives, { key, bytes: text.length }, object, fill, nonceKeys));
  return object;
}

test("backup format: records, parts and keys never drift", () => {
  const wrap = { kekId: "local:01", bytes: filled(20, 60) };
  const objects = [
    sealedPart(filled(21, 40), null),
    encodeKeyObject({ ...place, writerEpoch: 7, wrap }),
  ];
  const digests = [
    ...contents.map((content) => recordDigest(primitives, sealed(content))),
    ...objects.map((object) => primitives.sha256(object)),
  ];
  expect(digests.map((digest) => digest.toString("hex", 0, 8))).toMatchInlineSnapshot(`
    [
      "eacc5c7af88a5581",
      "a13c94f100916ed2",
      "d7e3724ad0c431bf",
      "993a25dfc6a82533",
      "11f809d59e752afa",
    ]
  `);
});

test.each(contents)(
  "backup format: a $kind record opens only whole and at its place",
  { tags: "slow" },
  (content) => {
    const record = sealed(content);
    expect(opened(record)).toEqual(content);
    expect(opened(record, 9)).toBeNull();
    for (let length = 0; length < record.length; length++)
      expect(opened(record.subarray(0, length))).toBeNull();
    for (let bit = 0; bit < record.length * 8; bit++)
      if (opened(flipBit(record, bit)) !== null) expect.fail(`bit ${bit}`);
  },
);

test("backup format: records and parts that share a key and a salt get different nonces", () => {
  const ofRecords = contents.map((content) => sealed(content).toString("hex", 119, 131));
  const ofParts = [1, 2].map((byte) => sealedPart(filled(byte)).toString("hex", 9, 21));
  expect(new Set([...ofRecords, ...ofParts]).size).toBe(contents.length + 2);
});

test("backup format: a part opens only whole, in order, and with its own key", () => {
  const text = Buffer.alloc(2 * chunkBytesMax + 5, "strongroom!");
  const about = { key, bytes: text.length };
  const open = (object: Buffer, as = about) => openPart(primitives, as, object, "its name");
  expect(open(sealedPart(text)).equals(text)).toBe(true);
  const object = sealedPart(text);
  const [first, second, third] = [0, 1, 2].map((nth) => 9 + nth * (chunkBytesMax + 28));
  const pieces = [[0, first], [second, third], [first, second], [third]];
  const swapped = Buffer.concat(pieces.map((range) => object.subarray(...range)));
  expect(() => open(swapped)).toThrow("its name");
  expect(() => open(object.subarray(0, third))).toThrow("its name");
  expect(() => open(object, { ...about, key: filled(5) })).toThrow("its name");
  const small = sealedPart(filled(1, 3));
  for (let bit = 0; bit < small.length * 8; bit++)
    expect(() => open(flipBit(small, bit), { key, bytes: 3 })).toThrow("its name");
});

test("backup format: a key object is refused if it is cut or has another name", () => {
  const object = { ...place, writerEpoch: 7, wrap: { kekId: "local:01", bytes: filled(20, 60) } };
  const bytes = encodeKeyObject(object);
  const name = objectName(place, "keys", part);
  expect(decodeKeyObject(bytes, name)).toEqual(object);
  const other = objectName(place, "keys", { ...part, writerEpoch: 8 });
  expect(() => decodeKeyObject(bytes, other)).toThrow(other);
  for (let length = 0; length < bytes.length; length++)
    expect(() => decodeKeyObject(bytes.subarray(0, length), name)).toThrow(name);
});

test("backup format: newer records sort first, and names are read back", () => {
  const { group, timeline } = place;
  expect(recordName(place, 10) < recordName(place, 9)).toBe(true);
  const log = { group, timeline, kind: "log", number: 9 };
  expect(parseObjectName(recordName(place, 9))).toEqual(log);
  const data = { group, timeline, kind: "data", writerEpoch: 7, id: part.id };
  expect(parseObjectName(objectName(place, "data", part))).toEqual(data);
  expect(parseObjectName(`${recordName(place, 9)}.tmp`)).toBeNull();
});

test("backup format: the entries of a record end at its last index", () => {
  const text = filled(1, 2 * (entryLabelBytes + 3));
  for (const nth of [0, 1]) putEntryLabel(text, nth * (entryLabelBytes + 3), 100 + nth, 3);
  expect(decodeEntries({ lastIndex: 6, count: 2 }, text)).toEqual([
    { index: 5, timeMs: 100, entry: filled(1, 3) },
    { index: 6, timeMs: 101, entry: filled(1, 3) },
  ]);
  expect(() => decodeEntries({ lastIndex: 6, count: 1 }, text)).toThrow("FORMAT_TRAILING");
  expect(() => decodeEntries({ lastIndex: 6, count: 3 }, text)).toThrow("FORMAT_TRUNCATED");
});

test.for([{ group: 3 }, { timeline: "04".repeat(16) }])(
  "backup format: an authentic record or key is refused under %o",
  (change) => {
    const other = { ...place, ...change };
    expect(() => readRecordHeader(sealed(contents[0]), other, 8)).toThrow("wrong name");
    const bytes = encodeKeyObject({ ...place, writerEpoch: 7, wrap: { kekId: "a:b", bytes: key } });
    expect(() => decodeKeyObject(bytes, objectName(other, "keys", part))).toThrow("wrong name");
  },
);

test("backup format: a record's number and writer epoch are checked before a key is used", () => {
  const record = sealed(contents[1]);
  expect(() => readRecordHeader(record, place, 9)).toThrow("wrong name");
  for (const writerEpoch of [0, 9]) {
    record.writeUInt32BE(writerEpoch, 83);
    expect(() => readRecordHeader(record, place, 8)).toThrow(`writer epoch ${writerEpoch}`);
  }
});

test("backup format: a part with trailing bytes is refused", () => {
  const longer = Buffer.concat([sealedPart(filled(1, 3)), Buffer.of(0)]);
  expect(() => openPart(primitives, { key, bytes: 3 }, longer, "its name")).toThrow("its name");
});

test("backup format: a wrapped key is bound to its database, purpose and writer epoch", () => {
  expect(backupKeyBinding(place.database, 7).toString("hex")).toBe(`${"01".repeat(16)}0400000007`);
});

test("backup format: no key of a record or a part stays in memory", () =>
  checkZeroing((tracked) => {
    const header = readRecordHeader(sealed(contents[0]), place, 8);
    const content = openRecord(tracked, key, header, sealRecord(tracked, key, header, contents[0]));
    zeroDataKeys(content as Content);
    expect(content).toMatchObject({ keys: [{ raw: filled(0) }] });
    const object = Buffer.alloc(sealedPartBytes(3));
    const nonceKeys = filled(22, 64);
    Array.from(sealPart(tracked, { key, bytes: 3 }, object, () => {}, nonceKeys));
    expect(nonceKeys).toEqual(filled(0, 64));
    openPart(tracked, { key, bytes: 3 }, object, "");
  }, key));

test("backup: a base keeps its settings apart from its slot rows, even if there are none", () => {
  const lists: RowList[] = [[], [["owned", "on"]], [["settings/", "\xff\0"]]];
  for (const settingRows of lists) {
    const base = { ...contents.at(-1), settingRows } as Base;
    expect(opened(sealed(base))).toMatchObject({ slotRows: [["owned", "0-99"]], settingRows });
  }
});
