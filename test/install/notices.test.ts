// Goal: a release names and credits the code that hides inside its dependencies.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { writeSbom } from "../../scripts/release/sbom.ts";
import { source } from "../../scripts/release/tools.ts";
import { thirdPartyLicenses } from "../../scripts/release/tree.ts";
import { temporaryFolder } from "../support/server.ts";

test("notices: copyright comments survive the bundler", () => {
  const text = thirdPartyLicenses();
  for (const holder of ["2008 Google Inc", "Buf Technologies", "The Connect Authors"])
    expect(text).toContain(holder);
  expect(text).toMatch(/==== data-uri-to-buffer .*\s+Copyright/);
  expect(text).not.toMatch(/^==== .*\s+==== /m);
});

test("notices: the SBOM and NOTICE have the components that no manifest declares", () => {
  const out = temporaryFolder();
  writeSbom({ out, work: out, version: "1.2.3", timeS: 0 });
  const { components } = JSON.parse(readFileSync(join(out, "strongroom-1.2.3.cdx.json"), "utf8"));
  const urls = components.map(({ purl }: { purl: string }) => purl).join("\n");
  expect(urls).toContain(`pkg:generic/openssl@${process.versions.openssl}`);
  expect(urls).toMatch(/pkg:golang\/stdlib@1\.\d+\.\d+/);
  for (const name of ["Lua", "Emscripten", "musl", "Snowball"]) {
    expect(urls).toContain(`pkg:generic/${name.toLowerCase()}`);
    expect(source("NOTICE")).toContain(name);
  }
});
