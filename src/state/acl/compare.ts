/**
 * Compares the permissions of two users. Whether one pattern includes another is not always
 * decided, so the answer errs towards a difference. Hazard: a user may have thousands of patterns
 * or selectors, which must not each be compared with all others.
 * @module
 */
import { readsAndWrites } from "./access.ts";
import { isAuditRule } from "./audit-rules.ts";
import { selectorRules } from "./describe.ts";
import type { NamePattern } from "./patterns.ts";
import type { Selector } from "./selector.ts";
import type { User } from "./user.ts";

/** A selector without an identical counterpart is compared with this many others. */
const candidatesMax = 32;

type Pattern = NamePattern & { readonly allows?: number };

/** Returns a test for patterns that equal one of these, or begin with one's literal prefix. */
function coveredBy(patterns: readonly Pattern[]): (pattern: Pattern) => boolean {
  const byText = new Map(patterns.map((one) => [one.text, one]));
  const lengths = new Set(patterns.map(({ text }) => text.length - 1));
  return ({ text, allows = readsAndWrites }) => {
    const suffices = (wide: Pattern | undefined): wide is Pattern =>
      wide !== undefined && (allows & ~(wide.allows ?? readsAndWrites)) === 0;
    if (suffices(byText.get(text))) return true;
    const [literal] = text.split(/[*?[\\]/, 1);
    return lengths.values().some((length) => {
      const wide = byText.get(`${literal.slice(0, length)}*`);
      return suffices(wide) && wide.covers(literal);
    });
  };
}

/** Returns a test for the selectors that permit nothing beyond this one. */
function within(wide: Selector): (selector: Selector) => boolean {
  const hasKey = coveredBy(wide.keys);
  const hasChannel = coveredBy(wide.channels);
  const hasFirst = ([id, words]: [number, ReadonlySet<string>]): boolean =>
    wide.commands[id] === 1 || words.isSubsetOf(wide.firstArguments.get(id) ?? new Set());
  return (one) =>
    (wide.allKeys || (!one.allKeys && one.keys.every(hasKey))) &&
    (wide.allChannels || (!one.allChannels && one.channels.every(hasChannel))) &&
    (wide.databases === null || one.databases?.isSubsetOf(wide.databases) === true) &&
    one.firstArguments.entries().every(hasFirst) &&
    one.commands.every((isAllowed, id) => isAllowed <= wide.commands[id]);
}

/** False only if `other` certainly has every permission of `user`. An audit rule has none. */
export function permitsMore(user: User, other: User): boolean {
  if (isAuditRule(user)) return false;
  const theirs = [other.root, ...other.selectors];
  const identical = new Set(theirs.map(selectorRules));
  const rest = [user.root, ...user.selectors].filter((one) => !identical.has(selectorRules(one)));
  if (rest.length === 0) return false;
  const tests = theirs.slice(0, candidatesMax).map(within);
  return !rest.every((one) => tests.some((isWithin) => isWithin(one)));
}
