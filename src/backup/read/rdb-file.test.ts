// Goal: a finished RDB file is durable, including its final header and its checksum.
import { expect, test } from "vitest";
import { checkDurability, diskOf, textAt } from "../../platform/testing/durability.ts";
import { RdbFile } from "./rdb-file.ts";

test("RDB file: it is durable once it is finished", () =>
  checkDurability({
    disk: diskOf({ "/out": "" }),
    run(disk) {
      const file = new RdbFile(disk.open("/out", { mode: "write" }));
      file.requireVersion(11);
      file.finish();
    },
    check: (found, { isDone }) =>
      isDone && expect(textAt(found, "/out")).toMatch(/^REDIS0011\xff.{8}$/s),
  }));
