/**
 * Decides which arguments are secrets. SLOWLOG and MONITOR show "(redacted)" instead, as Redis
 * does. Hazard: a command that was refused or mistyped can still contain a valid password. The
 * check therefore looks at single words and ignores the grammar.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";

export const redacted = "(redacted)";

/** Parameters with secrets (SENSITIVE_CONFIG in config.c of Redis 7.0), supported here or not. */
const secretParameters = [
  "requirepass",
  "masterauth",
  "primaryauth",
  "primaryuser",
  "requirepass-digest",
  "masteruser",
  "tls-key-file-pass",
  "tls-client-key-file-pass",
];

/** In HELLO, the user and password follow the word AUTH. */
function follows(args: Args, i: number, word: string): boolean {
  return (i > 0 && args.is(i - 1, word)) || (i > 1 && args.is(i - 2, word));
}

function followsParameter(args: Args, i: number): boolean {
  return i > 0 && secretParameters.some((name) => args.is(i - 1, name));
}

/**
 * True if argument i of the command must not be shown.
 * @param name - The full name, such as "config|set". `args` begin after it.
 */
export function isSecret(name: string, args: Args, i: number): boolean {
  if (name === "auth" || name === "acl|setuser") return true;
  if (name === "migrate") return follows(args, i, "auth") || follows(args, i, "auth2");
  if (name === "hello") return follows(args, i, "auth");
  return name === "config|set" && followsParameter(args, i);
}
