// Goal: each kind of change needs exactly its preconditions, which are checked in order.
import { expect, test } from "vitest";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { checkPreconditions, keyringFileProbe } from "./preconditions.ts";

test.each([
  ["keys", false, false, "ADMIN_GATE_KEK_MISSING"],
  ["first", false, false, "ADMIN_GATE_KEK_MISSING"],
  ["keys", true, false, "ADMIN_GATE_ENCRYPTION_OFF"],
  ["keys", true, true, "[ADMIN_GATE_SIDECAR_UNUSABLE] ENOENT"],
  ["first", true, false, "ADMIN_GATE_SIDECAR_UNUSABLE"],
  ["file", false, false, "ADMIN_GATE_SIDECAR_UNUSABLE"],
] as const)(
  "preconditions: %s, KEK %s, keys %s: %s",
  async (kind, kekConfigured, bootstrapped, error) => {
    const probe = keyringFileProbe(new MemoryDisk(), "/missing");
    await expect(checkPreconditions({ kekConfigured, bootstrapped }, probe, kind)).rejects.toThrow(
      error,
    );
  },
);

test("preconditions: probes take turns, recover from a failure, and leave no file", async () => {
  const disk = new MemoryDisk();
  disk.makeDirectory("/keys");
  disk.fail("write", "ENOSPC");
  const probe = keyringFileProbe(disk, "/keys");
  const results = await Promise.allSettled([probe(), probe(), probe()]);
  expect(results.map(({ status }) => status)).toEqual(["rejected", "fulfilled", "fulfilled"]);
  expect(disk.list("/keys")).toEqual([]);
});
