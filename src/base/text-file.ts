/**
 * Turns the bytes of a file that a person has written into text. Hazard: a byte order mark or
 * another encoding is invisible in an editor, but changes a password, a prefix or a setting's name.
 * @module
 */
import { StrongroomError } from "./errors.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true });

/**
 * Returns the text without a byte order mark.
 * @param name - Identifies the file in errors, which never quote its contents.
 * @param encoding - `latin1` gives one character per byte, for a format that may contain any byte.
 * @throws CONFIG_INVALID.
 */
export function fileText(
  bytes: Buffer,
  name: string,
  encoding: "utf8" | "latin1" = "utf8",
): string {
  const invalid = (why: string): StrongroomError =>
    new StrongroomError("CONFIG_INVALID", `${name}: ${why}; save the file as UTF-8`);
  if (bytes.includes(0)) throw invalid("contains a zero byte, as text in UTF-16 does");
  // The whole file would be one line, and so might be one comment.
  if (!bytes.includes("\n") && bytes.subarray(0, -1).includes("\r"))
    throw invalid("its lines end in CR instead of LF or CRLF");
  if (encoding === "latin1") return bytes.toString("latin1").replace(/^\xef\xbb\xbf/, "");
  try {
    return utf8.decode(bytes);
  } catch {
    throw invalid("contains bytes that are not UTF-8");
  }
}

/**
 * Returns the secret in a file. Spaces belong to it, but the line breaks at its end do not.
 * @throws CONFIG_INVALID.
 */
export function fileSecret(bytes: Buffer, name: string): string {
  const secret = fileText(bytes, name).replace(/[\r\n]+$/, "");
  if (secret === "") throw new StrongroomError("CONFIG_INVALID", `${name}: the file is empty`);
  if (!/^\s*\n|\n\s*$/.test(secret)) return secret;
  throw new StrongroomError("CONFIG_INVALID", `${name}: the first or the last line is empty`);
}
