// Goal: the keys and salts of a backup are random. A constant one would restore just as well.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { LocalKek } from "../../crypto/kek/local.ts";
import type { Content } from "../../formats/backup/content.ts";
import { decodeKeyObject } from "../../formats/backup/key.ts";
import { parseObjectName } from "../../formats/backup/names.ts";
import { readRecordHeader } from "../../formats/backup/record.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { Chain } from "./chain.ts";
import { uploadDeadlineMs } from "./context.ts";
import { backupOf, examineOnly, kekNamed, openWithBackup } from "./testing/rig.ts";
import { Timeline } from "./timeline.ts";
import { unwrapWith } from "./writer-epochs.ts";

test("backup: no two writer epochs or parts share a key, and no two records a salt", async () => {
  const found: Record<string, Uint8Array[]> = { epochs: [], parts: [], records: [] };
  for (const destination of [new MemoryObjects(), new MemoryObjects()]) {
    const opened = await openWithBackup(new MemoryDisk(), destination);
    await opened.run("SET", "key", "1");
    await backupOf(opened).takeBase();
    const objects = new Map(destination.objects);
    const { base } = await examineOnly(objects);
    for (const { parts } of base?.segments ?? []) found.parts.push(...parts.map(({ key }) => key));
    for (const [name, bytes] of objects) {
      const at = parseObjectName(name);
      if (at?.kind === "log") found.records.push(readRecordHeader(bytes, at, at.number).salt);
      if (at?.kind !== "keys") continue;
      const key = await unwrapWith(kekNamed("test:a"), decodeKeyObject(bytes, name));
      found.epochs.push(key ?? expect.fail(`${name} does not open`));
    }
  }
  for (const [kind, values] of Object.entries(found)) {
    expect(values.length, kind).toBeGreaterThan(1);
    expect(new Set(values.map((value) => value.join())).size, kind).toBe(values.length);
  }
});

test("backup: a writer that was paused for too long appends no record", async () => {
  const scope = {
    monotonicMs: 0,
    signal: new AbortController().signal,
    context: { replica: { node: {} } },
    abort: vi.fn(),
  };
  const chain = Object.assign(new Chain(scope as never, {} as never), { own: {} } as object);
  scope.monotonicMs = 2 * uploadDeadlineMs + 1;
  await expect(chain.append({} as never)).rejects.toThrow("the writer was paused");
  expect(scope.abort).toHaveBeenCalled();
});

test("backup: the keys of each writer epoch, and their copies, are zeroed", async () => {
  const secrets: Uint8Array[] = [];
  using wrap = vi.spyOn(LocalKek.prototype, "wrap");
  using written = vi.spyOn(Timeline.prototype, "useRecord");
  const secret: typeof systemRandom.secret = (bytes, purpose) => {
    const drawn = systemRandom.secret(bytes, purpose);
    if (purpose === "backup-key") secrets.push(drawn);
    return drawn;
  };
  const opened = await openWithBackup(
    new MemoryDisk(),
    new MemoryObjects(),
    {},
    { random: { ...systemRandom, secret } },
  );
  await backupOf(opened).takeBase();
  await opened.node.rotate("log");
  await backupOf(opened).takeBase();
  await opened.node.close();
  expect(secrets.length).toBeGreaterThan(1);
  secrets.push(...wrap.mock.calls.map(([key]) => key));
  for (const content of written.mock.calls.map((call) => call[2] as Content))
    if (content.kind === "writer-epoch") secrets.push(...content.keys.map(({ raw }) => raw));
  expect(secrets.filter((one) => one.some(Boolean))).toEqual([]);
});
