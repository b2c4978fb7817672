// Goal: a secret is read only from a file that no other user could read or write.
// Method: every combination of owner and group that Kubernetes, systemd and users create.

import { chmodSync, chownSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { ReadStatus } from "../../base/ports.ts";
import { readFile } from "../volumes/file-calls.ts";
import { isPrivate } from "./secret-file.ts";

const status = (mode: number, groupTrusted: boolean): ReadStatus => {
  return { regular: true, mode, ownerTrusted: true, groupTrusted, bytes: 1 };
};

test("secret files: only a trusted group may read the file, and no group may write it", () => {
  for (const trusted of [true, false])
    for (let mode = 0; mode <= 0o777; mode++) {
      const others = (mode & 0o007) !== 0;
      const written = (mode & 0o020) !== 0;
      const read = (mode & 0o040) !== 0 && !trusted;
      expect(isPrivate(status(mode, trusted)), mode.toString(8)).toBe(!others && !written && !read);
    }
});

test("secret files: the group is trusted if root owns the file, or the process is in it", {
  tags: "root",
}, () => {
  const directory = mkdtempSync(join(tmpdir(), "strongroom-secret-"));
  const path = join(directory, "key");
  const trusted = (): boolean => readFile(path).status.groupTrusted;
  try {
    writeFileSync(path, "x");
    chmodSync(path, 0o440);
    expect(trusted()).toBe(true);
    const strange = 54_321;
    for (const [uid, gid, expected] of [
      [0, strange, true],
      [strange, 0, true],
      [strange, strange, false],
    ] as const) {
      chownSync(path, uid, gid);
      expect(trusted(), `${uid}:${gid}`).toBe(expected);
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});
