/**
 * Test helper: the options of an audit log on a given disk.
 * @module
 */
import type { Disk } from "../../base/ports.ts";
import { isSigned } from "../../crypto/signature.ts";
import { systemRandom } from "../../platform/crypto/random.ts";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import type { AuditLogOptions } from "../log.ts";
import { DiskVolume } from "../volume.ts";

export function auditOptions(disk: Disk, path: string, keepMs?: number): AuditLogOptions {
  return {
    path,
    volume: new DiskVolume(disk, { path, keepMs }, isSigned),
    clock: systemClock,
    random: systemRandom,
    scheduler: systemScheduler,
    failed: () => {},
  };
}
