/**
 * Applies a JSON Merge Patch (RFC 7396) to canonical JSON text.
 * @module
 */
import type { TextBuilder } from "./builder.ts";
import { findMember, type Member, membersOf, sortedByName } from "./members.ts";
import { Children, closeObject, comma, openObject, type Range } from "./text.ts";
import { kindOf } from "./values.ts";

/**
 * Writes the patched value. Existing members keep their order, and new ones follow them.
 * @param target - Null if there is no value yet.
 * @throws OverBudget; CommandError if the result is too large.
 */
export function writeMerged(
  out: TextBuilder,
  text: Buffer,
  target: Range | null,
  patchText: Buffer,
  patch: Range,
): void {
  if (patchText[patch.start] !== openObject) {
    out.add(patchText, patch.start, patch.end);
    return;
  }
  const { budget } = out;
  const changes = membersOf(patchText, patch.start, budget);
  const applied = new Set<Member>();
  const emptyLength = out.length + 1;
  const separate = (): void => {
    if (out.length > emptyLength) out.byte(comma);
  };
  const apply = (change: Member, old: Range | null): void => {
    if (kindOf(patchText, change) === "null") return;
    separate();
    out.add(patchText, change.from, change.start);
    writeMerged(out, text, old, patchText, change);
  };
  out.byte(openObject);
  if (target !== null && text[target.start] === openObject) {
    const sorted = sortedByName(patchText, changes, budget);
    for (const member = new Children(text, target.start, budget); member.next();) {
      const change = findMember(patchText, sorted, text, member, budget);
      if (change === null) {
        separate();
        out.add(text, member.from, member.end);
      } else {
        applied.add(change);
        apply(change, member);
      }
    }
  }
  for (const change of changes) if (!applied.has(change)) apply(change, null);
  out.byte(closeObject);
}
