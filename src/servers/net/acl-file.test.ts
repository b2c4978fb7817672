// Goal: ACL SAVE succeeds only once the new file is durable, and keeps the file private.

import fs from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { inlineVolumes, MemoryVolumes } from "../../platform/testing/memory-volumes.ts";
import {
  checkSystemCalls,
  intercept,
  replacementCalls,
  testDirectory,
} from "../../platform/testing/system-calls.ts";
import { pause } from "../../platform/testing/wait.ts";
import { openAclFile } from "./acl-file.ts";

test("ACL file: it is replaced atomically by a private file", () =>
  checkSystemCalls(
    async (root) => async () => {
      const disk = new NodeDisk();
      const file = openAclFile(inlineVolumes(), join(root, "users"), join(root, "data"));
      await file.write("user a\n");
      expect(disk.status(file.path)?.mode).toBe(0o600);
    },
    replacementCalls("users", 7),
  ));

test("ACL file: a save that nobody waits for any more leaves the file as it was", async () => {
  const path = join(testDirectory(), "users");
  fs.writeFileSync(path, "old");
  const stop = new AbortController();
  using _ = intercept(fs, "fdatasyncSync", () => stop.abort());
  const rules = { subject: path, signal: stop.signal };
  await expect(inlineVolumes().threads.run(rules, "replace", path, Buffer.of(1))).rejects.toThrow();
  expect([fs.readFileSync(path, "utf8"), fs.existsSync(`${path}.tmp`)]).toEqual(["old", false]);
});

test("ACL file: a volume that hangs is named", { tags: "virtual-time" }, async () => {
  const volumes = new MemoryVolumes();
  const file = openAclFile(volumes, "/acl/users", "/data");
  await file.write("old");
  const resume = volumes.hang("/acl");
  await expect(file.write("new")).rejects.toThrow("the volume of /acl/users does not respond");
  await expect(file.read()).rejects.toThrow("VOLUME_STALLED");
  resume();
  await pause(1);
  expect(await file.read()).toBe("old");
});
