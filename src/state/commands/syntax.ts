/**
 * Parses the short notation in which a command describes its arguments:
 *
 *     key@0 value condition?{nx=|xx=} expiration?{seconds:integer=EX|keepttl=^6.0.0}
 *
 * An argument is its name, followed by these parts in this order, all of them optional:
 *
 *     ~text        the word that the syntax shows, if it is not the name
 *     :type        default: string; key with @; pure-token with only =; oneof or block with {}
 *     @0           index of the key specification
 *     =TOKEN       the word before the value; "=" is the name in capitals
 *     ^2.6.12      since this version
 *     !7.0.0       deprecated since this version
 *     ?  *  +      optional; multiple; the token repeats with each value
 *     {a|b} {a b}  one of these arguments; all of them
 *
 * Names and tokens with special characters are in single quotes.
 * @module
 */

export interface Argument {
  readonly name: string;
  /** Null for a group of arguments. */
  readonly shown: string | null;
  readonly type: string;
  /** -1 if it is not a key. */
  readonly keySpec: number;
  readonly token: string | null;
  readonly since: string | null;
  readonly deprecatedSince: string | null;
  readonly flags: readonly string[];
  readonly inner: readonly Argument[];
}

/** The parts of the notation, in order. */
const pattern = new RegExp(
  [
    /('[^']*'|[\w/-]+)/,
    /(?:~('[^']*'|[\w/-]+))?/,
    /(?::([a-z-]+))?/,
    /(?:@(\d+))?/,
    /(?:=('[^']*'|[A-Z0-9-]*))?/,
    /(?:\^([\d.]+))?/,
    /(?:!([\d.]+))?/,
    /([?*+]*)/,
    /(\{)?/,
  ]
    .map(({ source }) => source)
    .join(""),
  "y",
);
const flagNames = { "?": "optional", "*": "multiple", "+": "multiple_token" } as const;

function unquoted(word: string): string {
  return word.startsWith("'") ? word.slice(1, -1) : word;
}

function tokenOf(given: string | undefined, name: string): string | null {
  if (given === undefined) return null;
  return given === "" ? name.toUpperCase() : unquoted(given);
}

/** @throws Error for text that is not in the notation. */
export function parseArguments(text: string): Argument[] {
  let at = 0;
  const one = (): Argument => {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (found === null) throw new Error(`no argument at ${at} of "${text}"`);
    at = pattern.lastIndex;
    const [, word = "", shown = word, type, key, token, since, deprecated, marks = "", open] =
      found;
    const name = unquoted(word);
    const inner: Argument[] = [];
    let group = "block";
    while (open !== undefined && text[at] !== "}") {
      if (text[at] === "|") group = "oneof";
      if (inner.length > 0) at++;
      inner.push(one());
    }
    if (open !== undefined) at++;
    const simple = key !== undefined ? "key" : token === undefined ? "string" : "pure-token";
    return {
      name,
      shown: open === undefined ? unquoted(shown) : null,
      type: type ?? (open === undefined ? simple : group),
      keySpec: key === undefined ? -1 : Number(key),
      token: tokenOf(token, name),
      since: since ?? null,
      deprecatedSince: deprecated ?? null,
      flags: [...marks].map((mark) => flagNames[mark as keyof typeof flagNames]),
      inner,
    };
  };
  const found: Argument[] = [];
  while (at < text.length) {
    found.push(one());
    at++;
  }
  return found;
}

function argumentUsage({ shown, type, token, flags, inner }: Argument): string {
  const isChoice = type === "oneof";
  const parts = inner.map(argumentUsage).join(isChoice ? " | " : " ");
  const isOptional = flags.includes("optional");
  const isEnclosed = isOptional && token === null && !flags.includes("multiple");
  const value = shown ?? (isChoice && !isEnclosed ? `(${parts})` : parts);
  const once = type === "pure-token" ? token || '""' : `${token ?? ""} ${value}`.trimStart();
  const again = flags.includes("multiple_token") ? once : value;
  const all = flags.includes("multiple") ? `${once} [${again} ...]` : once;
  return isOptional ? `[${all}]` : all;
}

/** The human-readable syntax: "hdel" and "key@0 field*" give "HDEL key field [field ...]". */
export function usageOf(name: string, text = ""): string {
  return [name.toUpperCase(), ...parseArguments(text).map(argumentUsage)].join(" ");
}
