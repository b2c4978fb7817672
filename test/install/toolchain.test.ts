// Goal: a clone says so if Node.js or the compiler is too old, and accepts those that are not.
// Method: copies of the scripts, with shell scripts in PATH that stand in for the programs.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { root, temporaryFolder } from "../support/server.ts";

let clone = "";

beforeEach(() => {
  clone = temporaryFolder();
  for (const name of ["scripts", "native/src", "native/build.mjs"])
    cpSync(join(root, name), join(clone, name), { recursive: true });
});

function provide(path: string, text: string): void {
  mkdirSync(dirname(join(clone, path)), { recursive: true });
  writeFileSync(join(clone, path), `#!/bin/sh\n${text}\n`, { mode: 0o700 });
}

/** Uses the PATH that npm gives its scripts. */
function run(program: string, ...args: string[]) {
  const env = { PATH: `${clone}/node_modules/.bin:${clone}/bin:${process.env.PATH}` };
  const { status, stderr } = spawnSync(program, args, { cwd: clone, env, encoding: "utf8" });
  return { status, stderr };
}

test.each(["start.sh", "strongroom.sh", "check.sh"])("Node.js: %s refuses an old one", (name) => {
  provide("bin/node", "echo v25.9.0");
  const stderr = expect.stringMatching(/^Strongroom needs Node.js 26 .* v25\.9\.0.*\n$/);
  expect(run("sh", `scripts/${name}`)).toEqual({ status: 1, stderr });
});

test.each(["v26.0.0", "v30.1.0"])("Node.js: %s is used, not one in node_modules", (version) => {
  provide("bin/node", `echo ${version}`);
  provide("node_modules/.bin/node", "echo v24.24.0");
  expect(run("sh", "scripts/need-node.sh")).toEqual({ status: 0, stderr: "" });
});

test("addon: a compiler without C23 is named as the cause, or passed over for another", () => {
  const addon = join(clone, "native/build/strongroom.node");
  for (const name of ["cc", "gcc", "clang"])
    provide(`bin/${name}`, 'case "$*" in *-std=c23*) exit 1 ;; esac');
  provide("native/build/strongroom.node", "built from older sources");
  const stderr = expect.stringMatching(/no compiler for C23 .*without the native addon/);
  expect(run(process.execPath, "native/build.mjs")).toEqual({ status: 0, stderr });
  expect(existsSync(addon)).toBe(false);

  provide("bin/clang", 'for word; do [ "$last" != -o ] || : >"$word"; last=$word; done');
  expect(run(process.execPath, "native/build.mjs")).toEqual({ status: 0, stderr: "" });
  expect(existsSync(addon)).toBe(true);
});
