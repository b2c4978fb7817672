// Goal: CONFIG REWRITE succeeds only once the new file is durable, and keeps the file private.

import { statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { inlineVolumes } from "../../platform/testing/memory-volumes.ts";
import { checkSystemCalls, replacementCalls } from "../../platform/testing/system-calls.ts";
import { openConfigFile } from "./rewrite.ts";

test("configuration file: it is replaced atomically by a private file", () =>
  checkSystemCalls(
    async (root) => {
      const path = join(root, "redis.conf");
      writeFileSync(path, "timeout 1\n");
      return async () => {
        await openConfigFile(inlineVolumes(), path).write(new Map([["timeout", "2"]]), "");
        expect(statSync(path).mode & 0o777).toBe(0o600);
      };
    },
    replacementCalls("redis.conf", 10),
  ));
