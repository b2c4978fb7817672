// Goal: a start installs missing packages, and nothing else does. A failed installation, a copy or
// a checkout of the repository leaves node_modules as it is, because a node may be running from it.
// Method: real npm, with a package from a local file instead of the network.
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { root, temporaryFolder } from "../support/server.ts";

const folder = temporaryFolder();
const tree = join(folder, "tree");
const inTree = (path: string): string => join(tree, path);

function run(...[program = "", ...args]: string[]) {
  const environment = {
    PATH: `${dirname(process.execPath)}:${process.env.PATH}`,
    HOME: folder,
    npm_config_registry: "http://127.0.0.1:9",
    npm_config_fetch_retries: "0",
  };
  const { status, stderr } = spawnSync(program, args, {
    cwd: tree,
    encoding: "utf8",
    env: environment,
  });
  return { status, stderr };
}
const install = () => run("sh", "scripts/install.sh");

function pack(version: string): void {
  const source = join(folder, version, "package");
  mkdirSync(source, { recursive: true });
  writeFileSync(join(source, "package.json"), JSON.stringify({ name: "part", version }));
  const archive = join(folder, `part-${version}.tgz`);
  run("tar", "-czf", archive, "-C", dirname(source), "package");
}

/** Writes package.json and the lock file for this version. */
function lock(version: string): void {
  const dependencies = { part: `file:${join(folder, `part-${version}.tgz`)}` };
  writeFileSync(inTree("package.json"), JSON.stringify({ name: "tree", dependencies }));
  expect(run("npm", "install", "--package-lock-only")).toMatchObject({ status: 0 });
}

const version = () => JSON.parse(readFileSync(inTree("node_modules/part/package.json"), "utf8"));

test("install: replaces node_modules only by a complete one, and only if the lock differs", () => {
  cpSync(join(root, "scripts"), inTree("scripts"), { recursive: true });
  copyFileSync(join(root, ".npmrc"), inTree(".npmrc"));
  pack("1.0.0");
  pack("2.0.0");
  lock("1.0.0");

  const asked = run("sh", "scripts/strongroom.sh", "status");
  expect(asked).toEqual({ status: 1, stderr: expect.stringMatching(/not installed.*npm ci/) });
  expect(existsSync(inTree("node_modules"))).toBe(false);

  expect(install()).toMatchObject({ status: 0 });
  expect(version()).toMatchObject({ version: "1.0.0" });
  const later = new Date(Date.now() + 60_000);
  utimesSync(inTree("package-lock.json"), later, later);
  expect(install()).toEqual({ status: 0, stderr: "" });

  lock("2.0.0");
  const archive = join(folder, "part-2.0.0.tgz");
  copyFileSync(archive, `${archive}.away`);
  rmSync(archive);
  rmSync(join(folder, ".npm"), { recursive: true, force: true });
  const failed = install();
  expect(failed).toEqual({ status: 1, stderr: expect.stringMatching(/node_modules was not chan/) });
  expect(version()).toMatchObject({ version: "1.0.0" });

  copyFileSync(`${archive}.away`, archive);
  expect(install()).toMatchObject({ status: 0 });
  expect(version()).toMatchObject({ version: "2.0.0" });
  expect(existsSync(inTree(".install"))).toBe(false);

  // `npm ci` by the user counts, too.
  expect(run("npm", "ci")).toMatchObject({ status: 0 });
  expect(install()).toEqual({ status: 0, stderr: "" });
});
