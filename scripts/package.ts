/**
 * Prepares the files for `npm pack`. Node does not run TypeScript below node_modules, so an
 * installed package must contain JavaScript, while a clone's package.json refers to the TypeScript
 * sources.
 *   package.ts prepack   writes dist/ and replaces package.json with the package's manifest
 *   package.ts postpack  undoes both
 *
 * An interrupted `npm pack` leaves both in place, and the clone's manifest as package.source.json.
 * The next `npm pack` restores it; `package.ts postpack` does so by hand.
 * @module
 */
import { spawnSync } from "node:child_process";
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { buildConsole } from "./console.ts";

const root = fileURLToPath(new URL("..", import.meta.url));
const manifestPath = join(root, "package.json");
const sourcePath = join(root, "package.source.json");
const dist = join(root, "dist");

function readManifest(): Record<string, unknown> {
  return JSON.parse(readFileSync(manifestPath, "utf8")) as Record<string, unknown>;
}

/** If package.json was already restored, for example by git, keep it. */
function takeBack(): void {
  if (existsSync(sourcePath)) {
    if ("bin" in readManifest()) renameSync(sourcePath, manifestPath);
    else rmSync(sourcePath);
  }
  rmSync(dist, { recursive: true, force: true });
}

/**
 * Compiles the library, the command line, the store's worker and their imports to JavaScript and
 * declarations.
 */
function compile(): void {
  const tsc = join(root, "node_modules/.bin/tsc");
  const run = spawnSync(
    process.execPath,
    [tsc, "--singleThreaded", "-p", join(root, "tsconfig.package.json")],
    {
      stdio: ["ignore", 2, 2],
    },
  );
  if (run.status !== 0) throw new Error("the sources do not compile");
}

/** Import paths that the compiler does not rewrite: those in declarations. */
const leftover = /((?:\bfrom |\bimport\(|\bimport )"\.{1,2}\/[^"\n]*)\.ts"/g;

const builtinImport = /^import \{([^}]*)\} from ("node:[\w/]+");$/gm;

/**
 * Replaces named imports of Node's modules with namespace imports. If an old Node lacks one of the
 * names, it reports a SyntaxError before any code runs, including the check of its version.
 */
function withNamespaces(text: string): string {
  return text.replace(builtinImport, (_, names: string, module: string, at: number) => {
    const bindings = names.replaceAll(" as ", ": ");
    return `import * as builtin${at} from ${module}; const {${bindings}} = builtin${at};`;
  });
}

function rewriteImports(): void {
  for (const entry of readdirSync(dist, { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const path = join(entry.parentPath, entry.name);
    const text = readFileSync(path, "utf8");
    const renamed = text.replace(leftover, '$1.js"');
    writeFileSync(path, path.endsWith(".js") ? withNamespaces(renamed) : renamed);
  }
}

/**
 * Removes the bundler, the console's libraries and the pinned Node from the dependencies. That
 * `node` would precede the user's own in PATH.
 */
function packedManifest(source: Record<string, unknown>): Record<string, unknown> {
  const { scripts, devDependencies, optionalDependencies, ...kept } = source;
  return {
    ...kept,
    exports: {
      ".": { types: "./dist/index.d.ts", default: "./dist/index.js" },
      "./package.json": "./package.json",
    },
    bin: { strongroom: "dist/bin/launch.js" },
    scripts: { install: "node native/build.mjs" },
  };
}

async function prepack(): Promise<void> {
  takeBack();
  compile();
  rewriteImports();
  copyFileSync(join(root, "ops/npm/launch.js"), join(dist, "bin/launch.js"));
  copyFileSync(join(root, "scripts/supervise.sh"), join(dist, "bin/supervise.sh"));
  await buildConsole(join(dist, "servers/admin/console/web"));
  const packed = packedManifest(readManifest());
  copyFileSync(manifestPath, sourcePath);
  writeFileSync(manifestPath, `${JSON.stringify(packed, null, 2)}\n`);
}

const steps: Readonly<Record<string, () => unknown>> = { prepack, postpack: takeBack };
const step = steps[process.argv[2] ?? ""];
if (step === undefined) throw new Error("package.ts prepack | postpack");
await step();
