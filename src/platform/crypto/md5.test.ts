// Goal: checksums are the same if OpenSSL has no MD5.
// Method: a process that accepts only algorithms from a FIPS provider. Vectors: RFC 1321, A.5.
import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { md5Of } from "./md5.ts";

test("md5: it works while OpenSSL refuses it", { tags: "slow" }, () => {
  const program = `
    import assert from "node:assert";
    import crypto from "node:crypto";
    import { md5Of } from "${new URL("./md5.ts", import.meta.url)}";
    crypto.setFips(true);
    assert.throws(() => crypto.hash("md5", ""));
    console.log(md5Of("abc"), md5Of("é"), md5Of(Buffer.from("abc"), "base64"));`;
  const output = execFileSync(process.execPath, ["--input-type=module", "-e", program]);
  expect(`${output}`).toBe(
    `900150983cd24fb0d6963f7d28e17f72 ${md5Of("é")} ${md5Of("abc", "base64")}\n`,
  );
});
