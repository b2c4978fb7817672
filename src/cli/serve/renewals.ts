/**
 * Implements `tls-auto-reload-interval`. Hazard: Kubernetes replaces the files of a renewed
 * certificate without a signal, so the ports would serve the old one until it expires.
 * @module
 */
import type { PortCertificates } from "../../platform/net/port-certificates.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import type { Settings } from "../../setup/resolve.ts";
import { type Logger, loggableFields } from "./logger.ts";

/** @returns a function that ends the checks. */
export function followRenewals(
  certificates: PortCertificates | undefined,
  { "tls-auto-reload-interval": seconds }: Settings,
  logger: Logger,
): () => void {
  let isActive = true;
  const follow = async (files: PortCertificates): Promise<void> => {
    let reported = "";
    for (;;) {
      await systemScheduler.delay(seconds * 1000);
      if (!isActive) return;
      try {
        if (await files.reloadIfChanged())
          logger.info({ file: files.paths.cert }, "the changed TLS files were reloaded");
        reported = "";
      } catch (error) {
        if (String(error) === reported) continue;
        reported = String(error);
        logger.error(loggableFields(error), "the new TLS files were rejected; the old ones stay");
      }
    }
  };
  if (certificates !== undefined && seconds > 0) void follow(certificates);
  return () => {
    isActive = false;
  };
}
