/**
 * The search commands. The query engine is in src/state/search, and src/replica/search keeps the
 * indexes up to date.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { ftAggregate, ftCursor } from "./aggregate.ts";
import { ftAliasadd, ftAliasdel, ftAliaslist, ftAliasupdate } from "./aliases.ts";
import { ftAlter } from "./alter.ts";
import { ftCreate } from "./create.ts";
import { ftDropindex } from "./dropindex.ts";
import { ftExplain, ftExplaincli } from "./explain.ts";
import { ftHybrid } from "./hybrid.ts";
import { ftInfo } from "./info.ts";
import { ftList } from "./list.ts";
import { ftSearch } from "./search.ts";
import { ftTagvals } from "./tagvals.ts";

export const searchCommands: readonly CommandSpec[] = [
  ftCreate,
  ftAlter,
  ftDropindex,
  ftAliasadd,
  ftAliasupdate,
  ftAliasdel,
  ftAliaslist,
  ftList,
  ftInfo,
  ftSearch,
  ftAggregate,
  ftCursor,
  ftHybrid,
  ftExplain,
  ftExplaincli,
  ftTagvals,
];
