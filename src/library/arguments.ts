/**
 * Checks the arguments of the library's functions. Hazard: JavaScript ignores a surplus argument,
 * so `deleteUser("a", "b")` would succeed and leave a user who can still log in.
 * @module
 */
import { types } from "node:util";

const isBytes = (value: unknown): boolean => typeof value === "string" || types.isUint8Array(value);

const kinds = {
  "a string": (value) => typeof value === "string",
  "a string or a Uint8Array": isBytes,
  "a function": (value) => typeof value === "function",
  "an array of commands, each of which is an array": (value) =>
    Array.isArray(value) && value.every((command) => Array.isArray(command)),
  "an object with options": (value) =>
    value === undefined || (typeof value === "object" && value !== null && !types.isDate(value)),
  // `once` of node:events also listens for "error".
  '"locked" or "failed"': (value) => ["locked", "failed", "error"].includes(value as string),
  /** The function itself checks it. */
  anything: () => true,
} satisfies Record<string, (value: unknown) => boolean>;

type Kind = keyof typeof kinds;

/** The kinds of the parameters. `...` repeats the previous one any number of times. */
const signatures = {
  open: ["anything"],
  listBackups: ["anything"],
  verifyBackup: ["anything"],
  restoreBackup: ["anything"],
  as: ["a string"],
  select: ["anything"],
  transaction: ["an array of commands, each of which is an array"],
  publish: ["anything", "anything"],
  subscribe: ["anything", "a function"],
  psubscribe: ["anything", "a function"],
  on: ['"locked" or "failed"', "a function"],
  setUser: ["a string", "a string", "..."],
  deleteUser: ["a string"],
  listen: ["anything"],
  backup: [],
  rotate: ["anything"],
  upgrade: [],
  erase: ["a string or a Uint8Array", "..."],
  erasures: [],
  erasureCertificate: ["a string"],
  whoTouched: ["a string or a Uint8Array", "an object with options"],
} satisfies Record<string, readonly (Kind | "...")[]>;

/** `names.map(db.as, db)` also passes the index and the array, and the types allow that. */
function isArrayCallback([value, index, array, ...others]: readonly unknown[]): boolean {
  return others.length === 0 && Array.isArray(array) && array[index as number] === value;
}

/** @throws TypeError. */
export function checkArguments(name: keyof typeof signatures, all: ArrayLike<unknown>): void {
  const signature: readonly (Kind | "...")[] = signatures[name];
  const repeats = signature.at(-1) === "...";
  const fixed = (repeats ? signature.slice(0, -2) : signature) as readonly Kind[];
  const given = Array.from(all);
  const rest = given.slice(fixed.length);
  if (!repeats && rest.some((value) => value !== undefined) && !isArrayCallback(given)) {
    const count = fixed.length === 1 ? "1 argument" : `${fixed.length || "no"} arguments`;
    throw new TypeError(`${name} takes ${count}, but got ${given.length}`);
  }
  const expected = repeats ? [...fixed, ...rest.map(() => signature.at(-2) as Kind)] : fixed;
  for (const [at, kind] of expected.entries())
    if (!kinds[kind](given[at]))
      throw new TypeError(`argument ${at + 1} of ${name} must be ${kind}`);
}
