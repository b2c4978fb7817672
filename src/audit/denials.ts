/**
 * Recognizes the lines that record a refusal for lack of a login or a permission.
 * @module
 */

const codes = [
  "NOPERM",
  "NOAUTH",
  "WRONGPASS",
  "DENIED",
  "AccessDenied",
  "DATA_FORBIDDEN",
  "QUEUE_FORBIDDEN",
  "CONSOLE_LOGIN_REFUSED",
  "ADMIN_NOT_PERMITTED",
  "ADMIN_UNAUTHENTICATED",
  "ADMIN_READ_ONLY",
];
const denial = new RegExp(`"code":"(${codes.join("|")})`);

/** A line of the kind `access` only repeats a denial, with the tags of its keys. */
export const isDenial = (line: string): boolean =>
  denial.test(line) && !line.includes('"event":"access"');
