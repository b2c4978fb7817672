// Goal: a user without Go and without root gets an etcd server, or learns how to get one.
// Method: run a copy of scripts/etcd.sh with a PATH in which Go fails, and in which a script
// stands in for apt on a machine whose package lists are empty and belong to root.
import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { temporaryFolder } from "../support/server.ts";

const tools = ["cat", "cksum", "dirname", "ln", "mkdir", "mv", "rm", "sed", "sh"];
const apt = {
  "apt-get": `
    lists=$(echo "$*" | sed -n 's/.*Dir::State::Lists=\\([^ ]*\\).*/\\1/p')
    [ -d "$lists" ] || { echo "E: the package lists are empty and read-only" >&2; exit 100; }
    case "$*" in
      *update*) : >"$lists/packages" ;;
      *) [ -f "$lists/packages" ] && : >etcd-server_3.4.deb ;;
    esac`,
  "dpkg-deb": 'mkdir -p "$3/usr/bin" && echo "echo from Debian" >"$3/usr/bin/etcd"',
};

/** @param programs - The shell scripts in PATH, by name. */
function install(programs: Record<string, string>) {
  const home = temporaryFolder();
  const bin = join(home, "bin");
  mkdirSync(bin);
  for (const name of ["etcd.sh", "etcd"])
    cpSync(join(import.meta.dirname, "../../scripts", name), join(home, "scripts", name), {
      recursive: true,
    });
  for (const name of tools) {
    const path = spawnSync("sh", ["-c", `command -v ${name}`], { encoding: "utf8" }).stdout;
    symlinkSync(path.trim(), join(bin, name));
  }
  for (const [name, text] of Object.entries({ go: "exit 1", ...programs }))
    writeFileSync(join(bin, name), `#!/bin/sh\n${text}\n`, { mode: 0o700 });
  const run = (script: string) =>
    spawnSync("sh", [script], { cwd: home, env: { PATH: bin }, encoding: "utf8" });
  const { status, stderr } = run("scripts/etcd.sh");
  const files = readdirSync(join(home, ".etcd")).sort();
  return { status, stderr, files, origin: run(".etcd/etcd").stdout.trim() };
}

test("etcd: Debian's is downloaded even if the machine has no package lists", () => {
  expect(install(apt)).toMatchObject({
    status: 0,
    origin: "from Debian",
    files: ["etcd", "sources"],
  });
});

test("etcd: the one in PATH is used if none can be built or downloaded", () => {
  expect(install({ etcd: "echo from PATH" })).toMatchObject({ status: 0, origin: "from PATH" });
});

test("etcd: a failed download shows apt's error and the alternatives, and leaves nothing", () => {
  const { status, stderr, files } = install({ ...apt, "apt-get": "echo E: offline >&2; exit 100" });
  expect({ status, files }).toEqual({ status: 1, files: [] });
  expect(stderr).toMatch(/E: offline.*etcd is missing.*Go 1\.27.*PATH/s);
});
