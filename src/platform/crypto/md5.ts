/**
 * MD5 (RFC 1321), which the SQS and S3 protocols require as a checksum. Nothing relies on it for
 * security. OpenSSL does not offer it in FIPS mode, so a slower library computes it there.
 * @module
 */
import { hash } from "node:crypto";
import { md5 as portableMd5 } from "@noble/hashes/legacy.js";

let isInOpenSsl = true;

export function md5Of(data: Uint8Array | string, encoding: "hex" | "base64" = "hex"): string {
  try {
    if (isInOpenSsl) return hash("md5", data, encoding);
  } catch {
    // The error depends on OpenSSL's configuration. The library rejects an invalid argument again.
    isInOpenSsl = false;
  }
  const bytes = typeof data === "string" ? Buffer.from(data) : data;
  return Buffer.from(portableMd5(bytes)).toString(encoding);
}
