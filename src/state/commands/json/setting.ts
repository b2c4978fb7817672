/**
 * Replaces or adds values, for JSON.SET, JSON.MSET and JSON.MERGE.
 * @module
 */
import { checkDepth, copyExtended, outermost, rewrite } from "../../json/edits.ts";
import type { JsonPath } from "../../json/path.ts";
import { select } from "../../json/select.ts";
import { colon, depthOf, openObject } from "../../json/text.ts";
import type { Database } from "../../keyspace/api.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError, notADocument } from "../../keyspace/errors.ts";

export type Condition = "nx" | "xx" | null;

export const notAtRoot = (): CommandError =>
  new CommandError("ERR new objects must be created at the root");

/** Does not read the document. @throws CommandError if the key has another type. */
export function hasDocument(db: Database, key: Buffer): boolean {
  const type = db.typeOf(key);
  if (type !== null && type !== "json") throw notADocument();
  return type !== null;
}

/** The quoted name of the one member that a path refers to. Only such a path can add a value. */
export function memberNameOf({ isSingle, steps }: JsonPath): Buffer | null {
  const last = steps.at(-1);
  return isSingle && last?.kind === "pick" && typeof last.picks[0] !== "number"
    ? last.picks[0]
    : null;
}

/**
 * Sets the values at a path other than the root.
 * @param text - Null if the key does not exist.
 * @returns the new document, or null if the condition fails or the parent object is missing.
 * @throws CommandError; OverBudget
 */
export function withValue(
  text: Buffer | null,
  path: JsonPath,
  value: Buffer,
  condition: Condition,
  budget: Budget,
): Buffer | null {
  if (text === null) {
    if (condition === "xx") return null;
    throw notAtRoot();
  }
  const matches = select(text, path, budget);
  if (condition === (matches.length === 0 ? "xx" : "nx")) return null;
  if (matches.length === 0) return withNewMember(text, path, value, budget);
  const depth = depthOf(value, budget);
  return rewrite(text, outermost(matches, budget), budget, value.length, (out, _, __, match) => {
    checkDepth(match, depth);
    out.add(value);
  });
}

/**
 * Adds the member that a path without matches names.
 * @returns null if its parent is missing or is not an object.
 * @throws CommandError if the path does not name exactly one member; OverBudget.
 */
export function withNewMember(
  text: Buffer,
  path: JsonPath,
  value: Buffer,
  budget: Budget,
): Buffer | null {
  const name = memberNameOf(path);
  if (name === null)
    throw new CommandError(
      `ERR ${path.isSingle ? "array index out of range" : "wrong static path"}`,
    );
  const parents = select(text, { steps: path.steps.slice(0, -1) }, budget);
  if (parents.length === 0 || text[parents[0].start] !== openObject) return null;
  checkDepth(parents[0], 1 + depthOf(value, budget));
  budget.pay(value.length * price.copiedByte);
  const member = Buffer.concat([name, Buffer.of(colon), value]);
  return rewrite(text, parents, budget, member.length, (out, source, parent) =>
    copyExtended(out, source, parent, member),
  );
}
