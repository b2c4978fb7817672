/**
 * The files that Redis has left behind, which a backup job may take for the result of SAVE. The
 * program searches for them (`cli/serve/redis-files.ts`).
 * @module
 */
import type { StrongroomError } from "../../base/errors.ts";

export interface OldFiles {
  /** True from a failure of SAVE, BGSAVE or BGREWRITEAOF until the files are gone. */
  readonly hasFailedSave: boolean;
  /** Records a failure if there are such files. @returns its reason, or null if there are none. */
  failSave(): StrongroomError | null;
}
