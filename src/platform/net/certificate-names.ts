/**
 * The names in a client's certificate (RFC 5280). Hazard: their owner may have chosen them, so a
 * separator inside a name must not produce a second name.
 * @module
 */
import type { X509Certificate } from "node:crypto";

/** The subject's common name, unless it has several, or the URIs among its alternative names. */
export function namesIn(certificate: X509Certificate, field: "CN" | "URI"): string[] {
  if (field === "CN") {
    const name = certificate.toLegacyObject().subject?.CN;
    return typeof name === "string" ? [name] : [];
  }
  // Node writes a name with special characters as a JSON string, in which commas are escaped.
  return (certificate.subjectAltName?.split(", ") ?? [])
    .filter((entry) => entry.startsWith("URI:"))
    .map((entry) => entry.slice("URI:".length))
    .map((name) => (name.startsWith('"') ? JSON.parse(name) : name));
}
