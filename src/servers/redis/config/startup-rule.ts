/**
 * Decides whether a startup option changes a setting that is stored with the data. A node has only
 * the stored value, and the latest change wins: an option is a change if it differs from the one at
 * this node's previous start, and the database has not replaced that same value since then.
 *
 * For example, a node starts with the password A, CONFIG SET changes it to B, CONFIG REWRITE writes
 * B to the file, and CONFIG SET then revokes B in favor of C. At the next start, the option differs
 * from the previous one, but B has been replaced since, so C stays.
 *
 * An edit counts once. If another node has already read it, or the database has written it to the
 * file itself, the option is *known*, and no change.
 *
 * Hazard: without a previous start, a node cannot tell which side is later. `FirstStart` says what
 * it does then. See docs/decisions/0700-latest-change-wins.md.
 * @module
 */
import type { Start } from "../../../state/acl/setting-history.ts";

/**
 * What a node without a previous start does with an option that differs from the stored value.
 * `unless-replaced` is for a setting of which the database knows every former value.
 */
export type FirstStart = "stored" | "startup" | "unless-replaced" | "refuse";

export type Verdict = "agrees" | "applies" | "overruled" | "conflict";

/** An option whose value is not the stored one. */
interface Difference {
  /** The name of the setting. */
  readonly name: string;
  /** The digest of the option, or undefined if there is no option, which asks for the default. */
  readonly option: string | undefined;
  /** Options that are no edit, separated by spaces. */
  readonly known: string;
  /** The period in which the database last replaced the wanted value, or null. */
  readonly replacedIn: number | null;
}

export function verdictOf(
  { name, option, known, replacedIn }: Difference,
  previous: Start | FirstStart,
): Verdict {
  if (typeof previous === "string") {
    if (previous === "refuse") return "conflict";
    const isLater = previous === "startup" || (previous !== "stored" && replacedIn === null);
    return isLater ? "applies" : "overruled";
  }
  if (option === previous.options.get(name)) return option === undefined ? "agrees" : "overruled";
  if (option !== undefined && ` ${known} `.includes(` ${option} `)) return "overruled";
  return replacedIn !== null && replacedIn >= previous.period ? "overruled" : "applies";
}
