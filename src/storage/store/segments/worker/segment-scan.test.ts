// Goal: only runs with an authentic commit count, and only the last run of a segment may be torn.
import { expect, test } from "vitest";
import { sampleStore } from "../../testing/sample.ts";
import { scanSegment, scanTarget } from "./segment-scan.ts";

test.for([0, 1])("scan: a forged run counts as torn only at the end (key %i)", async (keyId) => {
  const { disk, header, path, fileKeys, forge } = await sampleStore(keyId);
  const scan = () => scanSegment(disk, scanTarget(header, path, null), fileKeys);
  forge(2, -1);
  expect(scan()).toMatchObject({ commits: 1, entries: { records: 1 } });
  forge(0, -1);
  expect(scan).toThrow("STORE_DAMAGED");
});

test("scan: a closed segment must have the expected chain, length and last commit", async () => {
  const { disk, header, path, fileKeys, closed } = await sampleStore();
  const target = scanTarget(header, path, closed);
  expect(scanSegment(disk, target, fileKeys).commits).toBe(2);
  for (const other of [
    { chainNumber: 1 },
    { chainMac: Buffer.alloc(32, 1) },
    { closed: { ...closed, length: closed.length + 4096 } },
    { closed: { ...closed, lastMac: Buffer.alloc(32) } },
  ])
    expect(() => scanSegment(disk, { ...target, ...other }, fileKeys)).toThrow("STORE_DAMAGED");
});
