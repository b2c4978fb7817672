/**
 * The ACL file format, which has one `user NAME RULES` line for each user. It contains names,
 * patterns and password digests in plaintext.
 * @module
 */
import { isBlank } from "./selector-rules.ts";
import { mergeSelectors, type Sha256, User, type UserOptions, withDigest } from "./user.ts";

/** The file given by `--aclfile`. */
export interface AclFile {
  readonly path: string;
  /** @throws StrongroomError ACL_FILE_UNUSABLE, VOLUME_STALLED. */
  read(): Promise<string>;
  /** Replaces the file. @throws StrongroomError ACL_FILE_UNUSABLE, VOLUME_STALLED. */
  write(text: string): Promise<void>;
}

interface ParsedFile {
  readonly users: ReadonlyMap<string, User>;
  /** One sentence per problem, worded as in Redis. */
  readonly errors: readonly string[];
}

/** A user's line, without the line terminator. */
export const lineOf = (user: User): string => `user ${user.name} ${user}`;

export function fileText(users: readonly User[]): string {
  return users.map((user) => `${lineOf(user)}\n`).join("");
}

/** @param text - latin1, one character per byte. */
export function parseFile(
  path: string,
  text: string,
  options: UserOptions,
  sha256: Sha256,
): ParsedFile {
  const users = new Map<string, User>();
  const errors: string[] = [];
  for (const [n, raw] of text.split("\n").entries()) {
    const line = raw.replace(/^[ \t\r]+|[ \t\r]+$/g, "");
    if (line === "" || line.startsWith("#")) continue;
    const [word, name = "", ...rules] = line.split(" ");
    const place = `${path}:${n + 1}`;
    if (word !== "user" || name === "")
      errors.push(`${place} should start with user keyword followed by the username.`);
    else if (isBlank(name))
      errors.push(`${place}: username '${name}' contains invalid characters.`);
    else if (users.has(name))
      errors.push(`WARNING: Duplicate user '${name}' found on line ${n + 1}.`);
    else {
      const user = new User(name, options);
      users.set(name, user);
      errors.push(...applyRules(user, rules, place, sha256));
    }
  }
  return { users, errors };
}

/** Only unknown commands are quoted, because other words may contain a password. */
function applyRules(user: User, rules: readonly string[], place: string, sha256: Sha256): string[] {
  const { merged, open } = mergeSelectors(rules.filter((rule) => rule !== ""));
  if (open !== null) return [`${place}: Unmatched parenthesis in selector definition.`];
  const errors = new Set<string>();
  for (const rule of merged) {
    const error = user.change(withDigest(rule, sha256));
    if (error === null) continue;
    const isCommand = /^[+-]/.test(rule);
    errors.add(
      isCommand
        ? `${place}: Error in applying operation '${rule}': ${error}.`
        : `${place}: ${error}.`,
    );
  }
  return [...errors];
}
