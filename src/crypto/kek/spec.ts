/**
 * The names of KEKs: `SCHEME:REST`. A single table serves the code that opens them, `--help` and
 * the documentation. Names contain no secrets: they are printed, logged and stored with the data.
 * See docs/operations/keks.md.
 * @module
 */

import { resolve } from "node:path";

interface KekScheme {
  readonly scheme: string;
  /** The syntax shown in `--help`. */
  readonly form: string;
}

const kekSchemes: readonly KekScheme[] = [
  { scheme: "file", form: "file:PATH" },
  { scheme: "env", form: "env:NAME" },
  { scheme: "vault", form: "vault:URL" },
  { scheme: "openbao", form: "openbao:URL" },
  { scheme: "pkcs11", form: "pkcs11:URI" },
  { scheme: "aws", form: "aws:ARN" },
  { scheme: "gcp", form: "gcp:NAME" },
  { scheme: "azure", form: "azure:URL" },
];

/** All forms, for `--help` and errors: `file:PATH, env:NAME, …`. */
export const kekForms = kekSchemes.map(({ form }) => form).join(", ");

/** True if the text starts with a known scheme. Only the provider checks the rest. */
export function isKekSpec(text: string): boolean {
  return kekSchemes.some(({ scheme }) => text.startsWith(`${scheme}:`) && text !== `${scheme}:`);
}

/** Makes a relative path in the name absolute. */
export function absoluteSpec(spec: string): string {
  return spec.startsWith("file:") && spec !== "file:" ? `file:${resolve(spec.slice(5))}` : spec;
}

/** Splits a name into scheme and rest. The scheme is "" if there is none. */
export function splitSpec(spec: string): { readonly scheme: string; readonly rest: string } {
  const colon = spec.indexOf(":");
  return { scheme: spec.slice(0, Math.max(colon, 0)), rest: spec.slice(colon + 1) };
}
