// Goal: the keys and salts of a backup are random. A constant one would restore just as well.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { decodeKeyObject } from "../../formats/backup/key.ts";
import { parseObjectName } from "../../formats/backup/names.ts";
import { readRecordHeader } from "../../formats/backup/record.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { backupOf, examineOnly, kekNamed, openWithBackup } from "./testing/rig.ts";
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
