/**
 * Goal: credential files are read in full or not at all, and only if no other user can read them.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { readSecretText } from "./secrets.ts";

test("credentials: files above 64 KiB are refused", () => {
  const directory = mkdtempSync(join(tmpdir(), "strongroom-secrets-"));
  try {
    const path = join(directory, "token");
    writeFileSync(path, "t".repeat(64 * 1024), { mode: 0o600 });
    expect(readSecretText(path)).toHaveLength(64 * 1024);
    writeFileSync(path, "t".repeat(64 * 1024 + 1), { mode: 0o600 });
    expect(() => readSecretText(path)).toThrow(
      expect.objectContaining({
        code: "KEK_CREDENTIALS",
        message: expect.stringMatching(/larger/),
      }),
    );
  } finally {
    rmSync(directory, { recursive: true });
  }
});
