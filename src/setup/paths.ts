/**
 * Compares paths as text, without following symbolic links.
 * @module
 */
import { relative, resolve } from "node:path";

/** True if `path` is `directory` or is inside it. */
export function isInside(path: string, directory: string): boolean {
  const way = relative(resolve(directory), resolve(path));
  return way !== ".." && !way.startsWith("../") && !way.startsWith("/");
}
