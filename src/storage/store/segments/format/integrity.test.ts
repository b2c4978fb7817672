// Goal: a segment header, a hint or a manifest is accepted only unchanged, and in its own place.
// @module-tag slow
import { expect, test } from "vitest";
import { checkZeroing } from "../../../../platform/testing/zeroing.ts";
import { TestKeys } from "../../testing/keys.ts";
import { sampleStore } from "../../testing/sample.ts";
import { readSegmentHeader } from "../recovery/segment-files.ts";
import { verifySegment } from "../recovery/verify.ts";
import { runSteps } from "../worker/segment-scan.ts";
import { hintPath } from "./file-names.ts";
import { checkHeaderMac, decodeSegmentHeader, signTagged } from "./header.ts";
import { decodeHint } from "./hint.ts";
import { readState } from "./manifest.ts";
import { segmentMacKey } from "./segment-keys.ts";

const otherPlaces = [{ cluster: Buffer.alloc(16) }, { group: 1 }];

test("integrity: a header is bound to its place, and its MAC covers each field", async () => {
  const { disk, place, path, fileKeys } = await sampleStore();
  const decode = (number: number, other = {}) =>
    decodeSegmentHeader({ ...place, ...other }, number, disk.readFile(path), path);
  for (const other of otherPlaces) expect(() => decode(1, other)).toThrow("STORE_FOREIGN");
  expect(() => decode(2)).toThrow("STORE_FOREIGN");
  const { header, mac } = decode(1);
  for (const [name, value] of Object.entries(header)) {
    const other = typeof value === "number" ? value + 1 : value !== true && Buffer.alloc(32, 1);
    const read = { header: { ...header, [name]: other }, mac };
    expect(() => checkHeaderMac(place, read, fileKeys.mac, path), name).toThrow(
      "FILE_MAC_MISMATCH",
    );
  }
});

test.for([true, false])("integrity: a wrong hint is ignored (opaque: %s)", async (opaque) => {
  const { disk, directory, path, fileKeys, closed } = await sampleStore(1, opaque);
  const hint = disk.readFile(hintPath(directory, 1));
  const segment = disk.open(path, { mode: "read" });
  const decode = (bytes: Uint8Array, other = {}) =>
    decodeHint({ keyId: 1, number: 1, ...closed, ...other }, Buffer.from(bytes), fileKeys, segment);
  expect(decode(hint)?.records).toBe(2);
  for (const other of [{ keyId: 2 }, { number: 2 }, { length: 1 }, { lastMac: Buffer.alloc(32) }])
    expect(decode(hint, other)).toBeNull();
  for (const length of [0, 16, 100, hint.length - 1])
    expect(decode(hint.subarray(0, length))).toBeNull();
  for (const [at, byte] of hint.entries()) expect(decode(hint.with(at, byte ^ 1))).toBeNull();
});

test("integrity: a manifest is bound to its place and its key", async () => {
  const { primitives, keys, disk, directory, place } = await sampleStore();
  const read = (other = {}) => readState(primitives, keys, disk, directory, { ...place, ...other });
  for (const other of otherPlaces) expect(() => read(other)).toThrow("STORE_FOREIGN");
  keys.macKey = (_, kind) => new TestKeys().macKey(2, kind);
  expect(read).toThrow("FILE_MAC_MISMATCH");
});

test("integrity: a MAC is valid for only one segment and one use", async () => {
  const { primitives, keys, header, fileKeys } = await sampleStore();
  const changes = [{}, { salt: Buffer.alloc(32) }, { keyId: 2 }];
  const macKeys = changes.map((change) =>
    segmentMacKey(primitives, keys, { ...header, ...change }),
  );
  const tags = (["S", "H", "C"] as const).map((use) => signTagged(fileKeys.mac, use, header.salt));
  expect(new Set([...macKeys, ...tags].map((one) => one.toString("hex"))).size).toBe(6);
});

test("zeroing: checking a manifest, a header or a segment leaves no key in memory", async () => {
  const sample = await sampleStore();
  const { keys, disk, directory, place, header, path, closed } = sample;
  await checkZeroing((primitives) => {
    readState(primitives, keys, disk, directory, place);
    readSegmentHeader({ ...sample, primitives }, 1, path);
    const visitor = { record: () => {}, failed: () => expect.unreachable() };
    runSteps(verifySegment({ ...sample, primitives }, header, path, closed, visitor));
  });
});
