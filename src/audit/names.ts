/**
 * The names of ACL users in the audit log. A name is any sequence of bytes, whereas a line is UTF-8
 * text. Hazard: two names must not read the same. See docs/formats/audit.md.
 * @module
 */

/** A multi-byte character (RFC 3629), a stray byte, or a backslash that reads like `\xff`. */
const special = new RegExp(
  [
    /[\xc2-\xdf][\x80-\xbf]/,
    /(?:\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf])[\x80-\xbf]/,
    /(?:\xf0[\x90-\xbf]|\xf4[\x80-\x8f]|[\xf1-\xf3][\x80-\xbf])[\x80-\xbf]{2}/,
    /[\x80-\xff]|\\(?=x[0-9a-f]{2})/,
  ]
    .map(({ source }) => source)
    .join("|"),
  "g",
);
const invisible = /[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}]/u;
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

const inHex = (bytes: string): string =>
  bytes.replace(/./gs, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`);

function characterOf(bytes: string): string {
  const text = decoder.decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
  return bytes.length === 1 || invisible.test(text) ? inHex(bytes) : text;
}

/** True for UTF-8 with one character per byte, which is how older audit logs hold it. */
function isBytewise(text: string): boolean {
  const rest = text.replace(special, (found) => (found.length > 1 ? "" : found));
  return rest !== text && !/\P{ASCII}/u.test(rest);
}

/**
 * The text for a name. Bytes that are not visible UTF-8 are written as `\xff`.
 * @param name - One character per byte.
 */
export function loggedName(name: string): string {
  const text = name.replace(special, characterOf);
  return isBytewise(text) ? name.replace(special, inHex) : text;
}

/** The name in a stored line, as `loggedName` would write it. */
export const nameInLine = (text: string): string => (isBytewise(text) ? loggedName(text) : text);
