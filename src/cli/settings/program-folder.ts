/**
 * Keeps the data out of the folder of an unpacked tarball. Hazard: that folder has the version in
 * its name, so after an upgrade the node would start empty, and deleting the old version would
 * delete the database. The tarball's launcher sets STRONGROOM_PROGRAM_DIR.
 * @module
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";
import { settingTable } from "../../settings/table.ts";
import { isInside } from "../../setup/paths.ts";
import type { CliContext } from "../context.ts";
import { imageDataDir } from "../image/layout.ts";

function isInsideProgram({ environment }: CliContext, path: string): boolean {
  const folder = environment.STRONGROOM_PROGRAM_DIR;
  return Boolean(folder) && isInside(path, folder as string);
}

/** An existing directory is not replaced by an empty one. `checkOutsideProgram` refuses it. */
export function defaultDataDir(context: CliContext): string {
  if (context.container !== undefined) return imageDataDir(context.container, context.disk);
  const usual = settingTable["data-dir"].default;
  if (!isInsideProgram(context, usual) || context.home === "" || existsSync(usual)) return usual;
  return join(context.home, ".local/share/strongroom/data");
}

/** @throws CONFIG_INVALID. */
export function checkOutsideProgram(context: CliContext, dataDir: string): void {
  if (!isInsideProgram(context, dataDir)) return;
  throw new StrongroomError(
    "CONFIG_INVALID",
    `data-dir ${resolve(dataDir)} is inside the program's folder, which an upgrade replaces; ` +
      "choose another directory, and move any existing data there",
  );
}
