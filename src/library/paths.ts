/**
 * Resolves the paths among the library's options when the application passes them. Hazard: it may
 * change its working directory at any later time, and a relative path would then lead to the files
 * of another database, whose lock this one does not hold.
 * @module
 */
import { resolve } from "node:path";
import { absoluteSpec } from "../crypto/kek/spec.ts";

interface Paths {
  readonly dataDir?: string | undefined;
  readonly stateDir?: string | undefined;
  readonly auditLog?: string | undefined;
  readonly backup?: string | undefined;
  readonly kek?: string | readonly string[] | undefined;
}

/** @param options - They must have been validated. */
export function withAbsolutePaths<Options extends Paths>(options: Options): Options {
  const { dataDir, stateDir, auditLog, backup, kek } = options;
  const isDirectory = backup !== undefined && !/^[a-z][a-z0-9+.-]*:\//i.test(backup);
  return {
    ...options,
    ...(dataDir !== undefined && { dataDir: resolve(dataDir) }),
    ...(stateDir !== undefined && { stateDir: resolve(stateDir) }),
    ...(auditLog !== undefined && auditLog !== "off" && { auditLog: resolve(auditLog) }),
    ...(isDirectory && { backup: resolve(backup) }),
    ...(kek !== undefined && { kek: [kek].flat().map(absoluteSpec) }),
  };
}
