/**
 * All JSON commands, for the command table.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { numincrby, nummultby, numpowby } from "./arithmetic.ts";
import { arrindex } from "./arrindex.ts";
import { arrpop } from "./arrpop.ts";
import { arrtrim } from "./arrtrim.ts";
import { clear } from "./clear.ts";
import { debug } from "./debug.ts";
import { del, forget } from "./del.ts";
import { get } from "./get.ts";
import { arrappend, arrinsert } from "./inserting.ts";
import { arrlen, objlen, strlen } from "./lengths.ts";
import { merge } from "./merge.ts";
import { mget } from "./mget.ts";
import { mset } from "./mset.ts";
import { objkeys } from "./objkeys.ts";
import { resp } from "./resp.ts";
import { set } from "./set.ts";
import { strappend } from "./strappend.ts";
import { toggle } from "./toggle.ts";
import { type } from "./type.ts";

export const jsonCommands: readonly CommandSpec[] = [
  ...[arrappend, arrindex, arrinsert, arrlen, arrpop, arrtrim, clear, debug, del, forget, get],
  ...[merge, mget, mset, numincrby, nummultby, numpowby, objkeys, objlen, resp, set, strappend],
  ...[strlen, toggle, type],
];
