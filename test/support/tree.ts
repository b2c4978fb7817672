/**
 * Copies the repository to another folder, as a clone would be, so that npm cannot change the
 * working tree.
 * @module
 */
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { root } from "./server.ts";

/** Creates hard links instead of copies if the disk permits it. */
function bring(path: string, tree: string): void {
  mkdirSync(dirname(join(tree, path)), { recursive: true });
  execFileSync("sh", [
    "-c",
    'cp -al "$1" "$2" 2>/dev/null || cp -a "$1" "$2"',
    "sh",
    join(root, path),
    join(tree, path),
  ]);
}

/** An entry of `packages` in the lock file, by the folder of the package. */
interface LockedPackage {
  readonly dev?: boolean;
}

export function lockedPackages(): Readonly<Record<string, LockedPackage>> {
  const lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8")) as {
    packages: Record<string, LockedPackage>;
  };
  return lock.packages;
}

/**
 * Creates `tree` from all files that git does not ignore, and from the installed packages.
 * @param modules - `run`: the packages of `npm ci --omit=dev`; `all`: also the tools.
 */
export function copyTree(tree: string, modules: "run" | "all"): void {
  const files = execFileSync("git", ["ls-files", "--cached", "--others", "--exclude-standard"], {
    cwd: root,
    encoding: "utf8",
  });
  for (const file of files.split("\n").filter((name) => name !== "")) {
    if (!existsSync(join(root, file))) continue;
    mkdirSync(dirname(join(tree, file)), { recursive: true });
    cpSync(join(root, file), join(tree, file));
  }
  for (const [path, { dev }] of Object.entries(lockedPackages())) {
    if (path === "" || (dev === true && modules === "run") || !existsSync(join(root, path)))
      continue;
    if (!existsSync(join(tree, path))) bring(path, tree);
  }
  if (modules === "all") bring("node_modules/.bin", tree);
  // Without this file, the packages would be installed again.
  const installed = "node_modules/.package-lock.json";
  cpSync(join(root, installed), join(tree, installed));
}
