// Goal: a power failure never corrupts the member file, which holds the authority's secret.
import { test } from "vitest";
import { checkReplacement } from "../../platform/testing/durability.ts";
import type { MemberFile } from "../../replica/api/machine-api.ts";
import { memberFilePath, writeMemberFile } from "./member-file.ts";

test("member file: it is replaced atomically and durably", () =>
  checkReplacement(memberFilePath("/etcd"), /"mac": "\w{64}"\n\}\n$/, (disk) =>
    writeMemberFile(disk, "/etcd", {} as MemberFile, Buffer.alloc(32)),
  ));
