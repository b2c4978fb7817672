// `node installed.mjs [--tools]`: exits with 0 if node_modules holds the packages of
// package-lock.json, with --tools also those for development. Compares versions, never timestamps,
// which a copy or checkout changes. Works after any `npm ci`, whoever ran it.
import { existsSync, readFileSync } from "node:fs";

const withTools = process.argv[2] === "--tools";

function read(path) {
  return JSON.parse(readFileSync(path, "utf8"));
}

function isComplete() {
  // npm writes this file at the end of an installation. It also writes it when it only updates
  // package-lock.json, so the file does not tell which versions are installed.
  if (!existsSync("node_modules/.package-lock.json")) return false;
  const { packages } = read("package-lock.json");
  for (const [path, { dev, optional, version }] of Object.entries(packages)) {
    if (path === "" || (dev === true && !withTools)) continue;
    const manifest = `${path}/package.json`;
    // npm omits optional packages, such as those for other platforms.
    if (existsSync(manifest) ? read(manifest).version !== version : optional !== true) return false;
  }
  return true;
}

try {
  process.exitCode = isComplete() ? 0 : 1;
} catch {
  process.exitCode = 1;
}
