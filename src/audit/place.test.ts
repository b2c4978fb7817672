// Goal: the audit log is never appended to a file with other contents, under whatever name.
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { openAuditLog } from "./place.ts";
import { auditOptions } from "./testing/options.ts";

const file = "/audit.jsonl";

async function open(contents: string): Promise<void> {
  const disk = new MemoryDisk();
  disk.makeDirectory("/data");
  disk.replaceFile(file, Buffer.from(contents, "latin1"));
  const { volume, ...options } = auditOptions(disk, file);
  const volumes = { locate: async (path: string) => ({ path, device: 1 }) };
  const place = { dataDir: "/data", stateDir: "/state", file };
  const log = await openAuditLog({ ...options, disk, volumes, volumeAt: () => volume }, place);
  await log?.close();
}

test.each(["\0\n\x9c random bytes", "0f1e2d\n", '{\n  "version": 1\n}\n'])(
  "audit log: a file with other contents is refused: %j",
  (contents) => expect(open(contents)).rejects.toThrow("holds other data"),
);

test.each(["", "\n", "\0\0\0", '{"ti', '{"ti\n{"time":"20', '\0\0{"time":"2026"}\n'])(
  "audit log: what a crash leaves of a log is accepted: %j",
  open,
);
