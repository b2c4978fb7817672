/**
 * Goal: credential files are read in full or not at all, and only if no other user can read them.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import { readSecretText } from "./secrets.ts";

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
