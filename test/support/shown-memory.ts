/**
 * Shows a node a memory limit, for tests and benchmarks that have no cgroup of their own.
 * @module
 */

/** The environment in which a node sees this much memory. */
export function shownMemory(mib: number): { NODE_OPTIONS: string } {
  const source = `import os from "node:os"; import { syncBuiltinESMExports } from "node:module";
    os.totalmem = () => ${mib * 2 ** 20}; syncBuiltinESMExports();`;
  return { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(source)}` };
}
