// Goal: an installation from a git URL builds the package, and a clone's own installation does not.
// Method: real npm and git, with the real `prepare` script around a build that writes one file.
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { root, temporaryFolder } from "../support/server.ts";

let home = "";
let clone = "";

function run(cwd: string, [program, ...args]: string[], more = {}) {
  const env = {
    PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
    HOME: home,
    npm_config_offline: "true",
    npm_config_allow_git: "all",
    ...more,
  };
  const { status, stderr } = spawnSync(program, args, { cwd, env, encoding: "utf8" });
  return { status, stderr };
}

beforeEach(() => {
  home = temporaryFolder();
  clone = join(home, "clone");
  const { name, version, bin, files, scripts } = manifest;
  cpSync(join(root, "scripts/prepare.sh"), join(clone, "scripts/prepare.sh"));
  mkdirSync(join(clone, "native"));
  const contents = {
    "package.json": JSON.stringify({ name, version, bin, files, scripts }),
    "scripts/dev.sh": `mkdir -p dist/bin && echo '#!/bin/true' >${bin.strongroom}`,
    "native/build.mjs": "",
  };
  for (const [path, text] of Object.entries(contents)) writeFileSync(join(clone, path), text);
  const git = "git init && git add . && git -c user.name=a -c user.email=a@example.com commit -m a";
  expect(run(clone, ["sh", "-c", git])).toMatchObject({ status: 0 });
});

test("git: npm installs the command from a URL", () => {
  writeFileSync(join(home, "package.json"), "{}");
  expect(run(home, ["npm", "install", `git+file://${clone}`])).toMatchObject({ status: 0 });
  expect(existsSync(join(home, "node_modules/.bin/strongroom"))).toBe(true);
});

test("git: a link to a clone builds it", () => {
  writeFileSync(join(home, "package.json"), "{}");
  expect(run(home, ["npm", "install", clone])).toMatchObject({ status: 0 });
  expect(existsSync(join(home, "node_modules/.bin/strongroom"))).toBe(true);
});

test("git: a global installation provides the command, or says what does", () => {
  const install = (source: string) =>
    run(home, ["sh", "-c", `npm install --global --prefix global ${source}`]);
  const { status, stderr } = install(`git+file://${clone}`);
  if (status !== 0) {
    expect(stderr).toContain('npm install -g "$(npm pack --silent URL)"');
    expect(install(`"$(npm pack --silent git+file://${clone})"`)).toMatchObject({ status: 0 });
  }
  expect(existsSync(join(home, "global/bin/strongroom"))).toBe(true);
});

test("git: `npm install` in a clone builds nothing, unless pnpm runs it for a URL", () => {
  for (const command of ["install", "ci"])
    expect(run(clone, ["npm", command])).toMatchObject({ status: 0 });
  expect(existsSync(join(clone, "dist"))).toBe(false);
  const ofPnpm = { npm_config_user_agent: "pnpm/12.31.0 npm/? node/v26.15.1 linux x64" };
  expect(run(clone, ["npm", "install"], ofPnpm)).toMatchObject({ status: 0 });
  expect(existsSync(join(clone, manifest.bin.strongroom))).toBe(true);
});
