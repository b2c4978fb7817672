/**
 * Error codes for erasures and their certificates.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const erasureErrors = {
  ERASE_REFUSED: {
    retryable: false,
    what: "the erasure cannot start",
    kept: "nothing was deleted",
    todo: "fix the cause and repeat the command",
  },
  ERASE_BLOCKED: {
    retryable: true,
    what: "an erasure cannot continue",
    kept: "its progress is saved, and clients are still being served",
    todo:
      "fix the cause; the erasure will then resume automatically (see " +
      "`strongroom erase status`)",
  },
  ERASE_DEADLINE_SHORT: {
    retryable: false,
    what: "--erase-within is too short: it must cover two erasure cycles plus --backup-keep",
    kept: "the data was not changed",
    todo: "choose a longer --erase-within, or a shorter --backup-keep",
  },
  ERASE_UNKNOWN: {
    retryable: false,
    what: "there is no erasure or certificate with this id",
    kept: "nothing was changed",
    todo: "look up the id with `strongroom erase status`; the last 1000 certificates are kept",
  },
  ERASE_NOT_CERTIFIED: {
    retryable: true,
    what: "the erasure is not complete, so it has no certificate yet",
    kept: "the erasure continues",
    todo: "try again later; `strongroom erase status` shows what it is waiting for",
  },
  ERASE_CERTIFICATE_INVALID: {
    retryable: false,
    what: "the certificate is not valid",
    kept: "nothing was changed",
    todo:
      "do not rely on the file; check that you have the public key of each group from " +
      "`strongroom erase status`, and request the certificate again",
  },
} as const satisfies Record<string, ErrorRow>;
