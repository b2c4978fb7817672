/**
 * Tells systemd why a start is waiting. `systemctl start` blocks in the meantime, and
 * `systemctl status` shows this text.
 * @module
 */
import { isService, notifyStatus } from "../../platform/process/systemd.ts";
import type { Logger } from "./logger.ts";

export function showWaiting(reason: string, logger: Logger): void {
  if (!isService(process.env)) return;
  notifyStatus(reason).catch(() =>
    logger.warn("systemd-notify failed, so `systemctl status` does not show why the node waits"),
  );
}
