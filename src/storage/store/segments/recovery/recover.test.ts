// Goal: recovery refuses files that its manifest does not vouch for, each for its own reason.
import { expect, test, vi } from "vitest";
import { decodeFileHeader, encodeFileHeader } from "../../../../formats/files/header.ts";
import { rewriteFile } from "../../testing/faults.ts";
import { sampleStore } from "../../testing/sample.ts";
import { hintPath, manifestPath, segmentKind, segmentPath } from "../format/file-names.ts";
import type { ManifestState } from "../format/manifest.ts";
import { encodeManifestState, readState } from "../format/manifest.ts";
import { runSteps } from "../worker/segment-scan.ts";
import { recover } from "./recover.ts";
import { verifySegment } from "./verify.ts";

type Sample = Awaited<ReturnType<typeof sampleStore>>;
const lenient = { requireSealed: false };

/** Replaces the manifest with another authentic one, or with an unsigned one for key 0. */
function relist(sample: Sample, keyId: number, change: Partial<ManifestState> = {}): void {
  const { primitives, keys, disk, directory, place } = sample;
  const state = { ...readState(primitives, keys, disk, directory, place)!.state, ...change };
  const bytes = encodeManifestState(primitives, keys, keyId, place, state);
  disk.replaceFile(manifestPath(directory), bytes);
}

const copyAs =
  (number: number) =>
  ({ disk, directory, path }: Sample) =>
    disk.link(path, segmentPath(directory, number));

const attacks: [what: string, code: string, attack: (sample: Sample) => unknown][] = [
  ["a missing segment", "STORE_FILE_MISSING", ({ disk, path }) => disk.unlink(path)],
  ["no manifest", "STORE_MANIFEST_MISSING", (one) => one.disk.unlink(manifestPath(one.directory))],
  ["a segment that is newer than the manifest", "STORE_FILE_UNKNOWN", copyAs(3)],
  [
    "a truncated segment",
    "STORE_DAMAGED",
    ({ disk, path }) => rewriteFile(disk, path, disk.readFile(path).subarray(0, 8192)),
  ],
  [
    "the segment of a clone",
    "STORE_FOREIGN",
    async ({ disk, path }) => rewriteFile(disk, path, (await sampleStore()).disk.readFile(path)),
  ],
  [
    "a changed header",
    "FILE_MAC_MISMATCH",
    ({ disk, path }) => {
      const body = decodeFileHeader(segmentKind, disk.readFile(path), path);
      body[body.length - 33] ^= 1;
      disk.open(path, { mode: "write" }).write(encodeFileHeader(segmentKind, body), 0);
    },
  ],
  [
    "a changed last run without a hint",
    "STORE_DAMAGED",
    ({ disk, directory, forge }) => {
      disk.unlink(hintPath(directory, 1));
      forge(2, -1);
    },
  ],
  [
    "an open segment that follows another commit",
    "STORE_DAMAGED",
    (sample) => relist(sample, 1, { commitMac: Buffer.alloc(32) }),
  ],
  [
    "an open segment that lacks the listed commit",
    "STORE_DAMAGED",
    (sample) => relist(sample, 1, { commit: sample.store.durable }),
  ],
];

test.for(attacks)("recovery: it refuses a store with %s", async ([, code, attack]) => {
  const sample = await sampleStore();
  await attack(sample);
  expect(() => recover({ ...sample, ...lenient })).toThrow(code);
});

test.for([
  ["an unsigned manifest", 1, 0, 1, { requireSealed: true }],
  ["an unsigned manifest after a cutover", 1, 0, 1, { requireCutover: true }],
  ["a manifest from before the cutover", 0, 1, 0, { requireCutover: true }],
  ["a plaintext segment", 0, 1, 3, { requireSealed: true }],
  ["a plaintext segment from after the cutover", 0, 1, 2, {}],
] as const)("recovery: encryption rules out %s", async ([, keyId, signer, clearBelow, rule]) => {
  const sample = await sampleStore(keyId);
  relist(sample, signer, { clearBelow });
  expect(() => recover({ ...sample, ...lenient, ...rule })).toThrow("STORE_CLEAR_REFUSED");
});

test("recovery: a store cannot be empty after a cutover", async () => {
  const input = { ...(await sampleStore()), ...lenient, directory: "/none", requireCutover: true };
  expect(() => recover(input)).toThrow("STORE_MANIFEST_MISSING");
});

test("verification: it decrypts every record, and reports a changed one", async () => {
  const sample = await sampleStore();
  const visitor = { record: vi.fn(), failed: vi.fn() };
  // The last byte before the tag.
  sample.forge(2, -17);
  runSteps(verifySegment(sample, sample.header, sample.path, null, visitor));
  expect(visitor.record).toHaveBeenCalledOnce();
  expect(visitor.failed).toHaveBeenCalledOnce();
});
