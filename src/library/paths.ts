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
  const absolute: { -readonly [Name in keyof Paths]: Paths[Name] } = {};
  if (dataDir !== undefined) absolute.dataDir = resolve(dataDir);
  if (stateDir !== undefined) absolute.stateDir = resolve(stateDir);
  if (auditLog !== undefined && auditLog !== "off") absolute.auditLog = resolve(auditLog);
  if (isDirectory) absolute.backup = resolve(backup);
  if (kek !== undefined) absolute.kek = [kek].flat().map(absoluteSpec);
  return { ...options, ...absolute };
}
