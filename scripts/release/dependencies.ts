/**
 * Finds the npm packages that a release contains, in package-lock.json.
 * @module
 */
import { source } from "./tools.ts";

export interface Locked {
  /** Folder below the root, such as "node_modules/pino". */
  readonly path: string;
  readonly name: string;
  readonly version: string;
  /** SPDX expression. */
  readonly license?: string;
  /** Subresource Integrity: "sha512-" and base64. */
  readonly integrity: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

const { packages } = JSON.parse(source("package-lock.json")) as {
  packages: Record<string, Omit<Locked, "path" | "name">>;
};

/** Resolves a package name from the folder `from`, by Node.js's rules. */
export function locked(name: string, from = ""): Locked {
  const path = `${from === "" ? "" : `${from}/`}node_modules/${name}`;
  if (Object.hasOwn(packages, path)) return { ...packages[path], path, name };
  if (from === "") throw new Error(`package-lock.json lacks ${name}`);
  return locked(name, from.slice(0, Math.max(0, from.lastIndexOf("/node_modules/"))));
}

/** The named packages and all their dependencies. */
export function closureOf(names: readonly string[]): Locked[] {
  const found = new Map(names.map((name) => [locked(name).path, locked(name)]));
  for (const { path, dependencies = {} } of found.values())
    for (const next of Object.keys(dependencies).map((name) => locked(name, path)))
      found.set(next.path, next);
  return [...found.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}
