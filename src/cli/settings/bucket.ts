/**
 * Converts the settings for a bucket into the options of its client.
 * @module
 */
import type { BucketOptions } from "../../platform/objects/bucket-options.ts";
import type { Settings } from "../../setup/resolve.ts";

export function bucketOptionsOf(settings: Settings): BucketOptions {
  return {
    backupEndpoint: settings["backup-endpoint"],
    backupAddressing: settings["backup-addressing"],
    backupSse: settings["backup-sse"],
    backupSseKey: settings["backup-sse-key"],
  };
}
