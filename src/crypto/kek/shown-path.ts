/**
 * Keeps a secret out of error messages if it was written in place of the path of its file. Such a
 * path is not refused, because a real file may be named by a hash.
 * @module
 */

/** A key in hex, a UUID such as an AppRole secret id, or a Vault token. */
const secretName = /([0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|hv[sb]\.[\w-]{20,})$/i;
/** Base64 may contain slashes, of which the resolution of a path drops a few. */
const base64Tail = /[\w+/-]{39}=?$/;
/** Random base64 of that length has about 16 capitals, and a path that people type has few. */
const capitalsMin = 7;

function looksLikeSecret(path: string): boolean {
  const [tail = ""] = base64Tail.exec(path) ?? [];
  const capitals = tail.replace(/[^A-Z]/g, "").length;
  return secretName.test(path) || tail.endsWith("=") || capitals >= capitalsMin;
}

/** How to name a file that is not known to exist. */
export function shownPath(path: string): string {
  return looksLikeSecret(path.trimEnd()) ? "a file whose name looks like a secret" : path;
}
