/**
 * The two ends of a list, as specified in LMOVE and LMPOP.
 * @module
 */
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";

export type Side = "left" | "right";

/** @throws CommandError if argument i is neither LEFT nor RIGHT. */
export function sideAt(args: Args, i: number): Side {
  if (args.is(i, "left")) return "left";
  if (args.is(i, "right")) return "right";
  throw syntaxError();
}
