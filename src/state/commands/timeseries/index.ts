/**
 * All commands of time series, for the command table.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { add } from "./add.ts";
import { alter } from "./alter.ts";
import { append } from "./append.ts";
import { create } from "./create.ts";
import { createrule } from "./createrule.ts";
import { del } from "./del.ts";
import { deleterule } from "./deleterule.ts";
import { get } from "./get.ts";
import { decrby, incrby } from "./incrby.ts";
import { info } from "./info.ts";
import { madd } from "./madd.ts";
import { mget } from "./mget.ts";
import { mrange, mrevrange } from "./mrange.ts";
import { queryindex } from "./queryindex.ts";
import { range, revrange } from "./range.ts";

export const timeSeriesCommands: readonly CommandSpec[] = [
  add,
  alter,
  append,
  create,
  createrule,
  decrby,
  del,
  deleterule,
  get,
  incrby,
  info,
  madd,
  mget,
  mrange,
  mrevrange,
  queryindex,
  range,
  revrange,
];
