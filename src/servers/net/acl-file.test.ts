// Goal: ACL SAVE succeeds only once the new file is durable, and keeps the file private.

import { join } from "node:path";
import { expect, test } from "vitest";
import { NodeDisk } from "../../platform/disk/disk.ts";
import { checkSystemCalls, replacementCalls } from "../../platform/testing/system-calls.ts";
import { openAclFile } from "./acl-file.ts";

test("ACL file: it is replaced atomically by a private file", () =>
  checkSystemCalls(
    async (root) => async () => {
      const disk = new NodeDisk();
      const file = openAclFile(disk, join(root, "users"), join(root, "data"));
      await file.write("user a\n");
      expect(disk.status(file.path)?.mode).toBe(0o600);
    },
    replacementCalls("users", 7),
  ));
