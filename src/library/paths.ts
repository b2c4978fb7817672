/**
 * Resolves the paths among the library's options when the application passes them. Hazard: it may
 * change its working directory at any later time, and a relative path would then lead to the files
 * of another database, whose lock this one does not hold.
 * @module
 */

import { resolve } from "node:path";
import { absoluteSpec } from "../crypto/kek/spec.ts";
import { givenDestination, givenPath, isUrl } from "../platform/process/given-path.ts";

interface Paths {
  readonly dataDir?: string | undefined;
  readonly stateDir?: string | undefined;
  readonly auditLog?: string | undefined;
  readonly backup?: string | undefined;
  readonly kek?: string | readonly string[] | undefined;
}

/** @param options - Their types must have been validated. @throws CONFIG_INVALID. */
export function withAbsolutePaths<Options extends Paths>(options: Options): Options {
  const { dataDir, stateDir, auditLog, backup, kek } = options;
  const absolute: { -readonly [Name in keyof Paths]: Paths[Name] } = {};
  if (dataDir !== undefined) absolute.dataDir = resolve(givenPath(dataDir, "dataDir"));
  if (stateDir !== undefined) absolute.stateDir = resolve(givenPath(stateDir, "stateDir"));
  if (auditLog !== undefined && auditLog !== "off")
    absolute.auditLog = resolve(givenPath(auditLog, "auditLog"));
  if (backup !== undefined) {
    const place = givenDestination(backup, "backup");
    absolute.backup = isUrl(place) ? place : resolve(place);
  }
  if (kek !== undefined) absolute.kek = [kek].flat().map(absoluteSpec);
  return { ...options, ...absolute };
}
