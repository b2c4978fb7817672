/**
 * Checks before and after a recovery that the lost machines are not writing the backup. Hazard:
 * machines behind a firewall or a partition look lost, but still have a quorum. To them, the
 * recovered cluster would look like a copy, so both would accept writes from then on.
 * See docs/decisions/0411-backup-as-evidence.md.
 * @module
 */
import { describeAuthor } from "../../backup/read/authorship.ts";
import { findRunningWriter } from "../../backup/write/running-writer.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { readKeyringFile } from "../../control/keeper.ts";
import type { Author } from "../../formats/backup/content.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import { openObjectStore } from "../../platform/objects/open.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { bucketOptionsOf } from "../settings/bucket.ts";
import type { Host } from "./host.ts";

/** @throws RECOVERY_STILL_WRITING, KEK_*. */
export async function requireSilentBackup(host: Host): Promise<void> {
  const { settings, context, file } = host;
  if (settings.backup === undefined) return;
  const objects = openObjectStore(settings.backup, bucketOptionsOf(settings));
  try {
    const own = readKeyringFile(context.disk, settings["data-dir"])?.document;
    if (own === undefined) return;
    const isRival = ({ historyId, nodeId }: Author): boolean =>
      historyId === own.historyId && nodeId !== file.nodes[file.address];
    host.say("checking that no other machine is writing the backup");
    const writer = await host.withKeks(({ keks }) =>
      findRunningWriter(keepAliveTime, { objects, primitives: loadPrimitives(), keks }, isRival),
    );
    if (writer !== null)
      throw new StrongroomError("RECOVERY_STILL_WRITING", describeAuthor(writer));
  } catch (error) {
    // The node rebuilds its keyring file, and decides whether it may do without the backup.
    if (!isStrongroomError(error) || !/^(DESTINATION|SIDECAR)_/.test(error.code)) throw error;
    host.say(`the backup cannot show whether the other machines have stopped: ${error.message}`);
  } finally {
    objects.close();
  }
}
