/**
 * Detects that a bundler has copied the library without the files of its worker threads. Hazard:
 * such a database would accept writes, and halt at its first flush.
 * @module
 */
import { fileURLToPath } from "node:url";
import { StrongroomError } from "../base/errors.ts";
import { NodeDisk } from "../platform/disk/disk.ts";
import { storeWorkerFile } from "../replica/flush/worker-executor.ts";

/** @throws CONFIG_INVALID. */
export function requireWorkerFiles(): void {
  const path = fileURLToPath(storeWorkerFile);
  if (new NodeDisk().status(path) !== null) return;
  throw new StrongroomError(
    "CONFIG_INVALID",
    `${path} is missing. Strongroom cannot be bundled, because it loads its worker threads and ` +
      'its addon from its own package. Mark "strongroom" as external in your bundler',
  );
}
