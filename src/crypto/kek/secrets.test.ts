/**
 * Goal: credential files are read in full or not at all, and only if no other user can read them.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import { readSecretText, takeSecret } from "./secrets.ts";

test("credentials: files above 64 KiB are refused", async () => {
  const directory = mkdtempSync(join(tmpdir(), "strongroom-secrets-"));
  try {
    const path = join(directory, "token");
    writeFileSync(path, "t".repeat(64 * 1024), { mode: 0o600 });
    expect(await readSecretText(systemVolumes, path)).toHaveLength(64 * 1024);
    writeFileSync(path, "t".repeat(64 * 1024 + 1), { mode: 0o600 });
    await expect(readSecretText(systemVolumes, path)).rejects.toThrow(
      expect.objectContaining({
        code: "KEK_CREDENTIALS",
        message: expect.stringMatching(/larger/),
      }),
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
});

test("credentials: a missing file may appear, unlike a contradiction in the settings", async () => {
  const take = (environment: Record<string, string>) =>
    takeSecret({ environment, volumes: systemVolumes }, "SECRET");
  await expect(take({ SECRET_FILE: "/nonexistent" })).rejects.toThrow("KEK_CREDENTIALS");
  await expect(take({ SECRET_FILE: "/nonexistent", SECRET: "s" })).rejects.toThrow(
    "CONFIG_INVALID",
  );
});
