// Goal: the addon's TLS follows Node's OpenSSL, and cannot prevent the addon from loading.
// @module-tag addon
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { expect, test } from "vitest";
import { NativeTlsContext } from "./tls-context.ts";

const path = (name: string) =>
  new URL(`../../servers/admin/testdata/${name}.pem`, import.meta.url).pathname;
const pem = (name: string) => readFileSync(path(name));

test("TLS context: empty, truncated and mismatched files are refused", () => {
  const valid = { cert: pem("server"), key: pem("server.key"), clients: "required" } as const;
  expect(NativeTlsContext.create(valid)).not.toBeNull();
  for (const name of ["cert", "key"] as const)
    for (const length of [0, 100])
      expect(
        NativeTlsContext.create({ ...valid, [name]: valid[name].subarray(0, length) }),
      ).toBeNull();
  expect(NativeTlsContext.create({ ...valid, key: pem("client.key") })).toBeNull();
});

test("TLS context: FIPS mode without a FIPS provider leaves no algorithm", { tags: "slow" }, () => {
  const script = `
    const { NativeTlsContext } = require(process.argv[1]);
    const [cert, key] = process.argv.slice(2).map((path) => fs.readFileSync(path));
    const files = { cert, key };
    for (const fips of [false, true]) {
      require("node:crypto").setFips(fips);
      let context = null;
      try { context = tls.createSecureContext(files); } catch {}
      console.log([context !== null, NativeTlsContext.create(files) !== null].join());
    }`;
  const args = [`${import.meta.dirname}/tls-context.ts`, path("server"), path("server.key")];
  const output = execFileSync(process.execPath, ["-e", script, ...args], { encoding: "utf8" });
  expect(output).toBe("true,true\nfalse,false\n");
});

test("TLS context: every function of libssl is a weak symbol", { tags: "sanitizers" }, () => {
  const addon = createRequire(import.meta.url).resolve("#addon");
  const symbols = execFileSync("nm", ["--dynamic", addon], { encoding: "utf8" });
  expect(symbols).toContain(" w SSL_new");
  expect(symbols.match(/ U (SSL|TLS)_\w+/g)).toBeNull();
});
