/**
 * Encodes the values of control rows as base64 text (RFC 4648, section 4), like the wrapped keys in
 * the keyring file. The bootstrap entry in the log contains the same wrapped keys as raw bytes. A
 * ciphertext that occurs twice on a disk normally indicates a repeated nonce. The text form avoids
 * that false positive. See docs/formats/control-records.md.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import { type ControlRow, controlTables } from "./records.ts";

const own: ReadonlySet<number> = new Set(Object.values(controlTables));
const text = /^[A-Za-z0-9+/]*={0,2}$/;

export function rowText(value: Buffer): Buffer {
  return Buffer.from(value.toString("base64"), "latin1");
}

/** @throws CONTROL_RECORDS_DAMAGED unless the text is exactly what `rowText` writes. */
export function rowValue(stored: Buffer): Buffer {
  const written = stored.toString("latin1");
  const value = Buffer.from(written, "base64");
  if (!text.test(written) || value.toString("base64") !== written)
    throw new StrongroomError("CONTROL_RECORDS_DAMAGED", "a row is not valid base64");
  return value;
}

/** Selects the rows of this folder's tables, and decodes their values. */
export function controlRows(records: Iterable<ControlRow>): ControlRow[] {
  return [...records]
    .filter(({ table }) => own.has(table))
    .map((record) => ({ ...record, value: rowValue(record.value) }));
}
