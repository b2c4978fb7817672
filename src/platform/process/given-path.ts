/**
 * The rule for every path that an operator or an application gives. Hazard: any text is a valid
 * relative path. Quotes from an env file, a carriage return or an unexpanded `~` would therefore
 * create an empty database beside the real one, or a backup in a local folder named `"s3:`.
 * @module
 */
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { join, resolve } from "node:path";
import { StrongroomError } from "../../base/errors.ts";

type Mistakes = readonly (readonly [form: RegExp, problem: string])[];

/** What shells, env files and editors leave around a value. */
const ofText: Mistakes = [
  [
    /[\p{Cc}\u200b\ufeff]/u,
    "contains an invisible character, such as the CR of a Windows line end",
  ],
  [/^\s|\s$/, "begins or ends with a space"],
  [/^["'`‘’“”„]|["“”]$/, "has quotes around it, which would become part of the value"],
];

const asName = "If it is the name of a file or directory, put ./ before it";

const ofPaths: Mistakes = [
  ...ofText,
  [/^$/, "must not be empty"],
  [
    /^(on|off|yes|no|true|false|none|null|undefined|disabled)$/i,
    `takes a path, and is not a switch. To do without it, remove it. ${asName}`,
  ],
  [/^--/, `takes a path, but is followed by another flag. ${asName}`],
  [/^\$[{(A-Za-z_]/, `begins with a variable that nothing has expanded. ${asName}`],
  [/^~[^/]/, `may begin with ~/, but not with another user's ~name. ${asName}`],
];

function problemOf(mistakes: Mistakes, text: string): string | null {
  return mistakes.find(([form]) => form.test(text))?.[1] ?? null;
}

/** Says why a name or an address cannot be what was meant, or returns null. */
export const textProblem = (text: string): string | null => problemOf(ofText, text);

/** True for `s3://…` and the like. */
export const isUrl = (text: string): boolean => /^[a-z][a-z0-9+.-]*:\//i.test(text);

/** Empty if the user has no entry in the system's user database and HOME is not set. */
export function homeDirectory(): string {
  try {
    return homedir();
  } catch {
    return "";
  }
}

function refuse(text: string, origin: string, problem: string): never {
  // Only a path that exists is quoted, because the text may be a secret that was misplaced.
  const advice = existsSync(text)
    ? `. ${JSON.stringify(resolve(text))} exists under this literal name, and may hold your ` +
      "data. Stop whatever uses it, move it to the path that you meant, and then give that path"
    : "";
  throw new StrongroomError("CONFIG_INVALID", `${origin}: ${problem}${advice}`);
}

/**
 * Returns the path with a leading `~` expanded.
 * @param origin - The flag, variable, line or option, for error messages.
 * @throws CONFIG_INVALID.
 */
export function givenPath(text: string, origin: string, home = homeDirectory()): string {
  const problem = isUrl(text) ? "takes a path, not a URL" : problemOf(ofPaths, text);
  if (problem !== null) refuse(text, origin, problem);
  if (!text.startsWith("~")) return text;
  if (home === "") refuse(text, origin, "begins with ~, but this user has no home directory");
  if (existsSync(text)) refuse(text, origin, "~ stands for the home directory");
  return join(home, text.slice(1));
}

/** Like `givenPath`, for a backup's destination, which may also be a URL. */
export function givenDestination(text: string, origin: string, home?: string): string {
  if (/^[01]$/.test(text)) refuse(text, origin, `takes a path, and is not a switch. ${asName}`);
  if (!isUrl(text)) return givenPath(text, origin, home);
  const problem = textProblem(text);
  return problem === null ? text : refuse(text, origin, problem);
}
