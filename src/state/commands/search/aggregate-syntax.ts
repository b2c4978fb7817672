/**
 * Parses the options and the steps of FT.AGGREGATE.
 * @module
 */

import { CommandError } from "../../keyspace/errors.ts";
import { type CursorOptions, cursorIdleMsMax } from "../../search/aggregation/cursors.ts";
import { propertyName } from "../../search/aggregation/reducers.ts";
import {
  bytesOfStep,
  type GroupStep,
  type ReduceClause,
  type SortStep,
  type Step,
} from "../../search/aggregation/steps.ts";
import { CompiledMemory } from "../../search/schema/compiled-memory.ts";
import { searchLimits } from "../../search/schema/definition.ts";
import { type ArgumentReader, badArguments } from "./arguments.ts";
import { QueryRequest, refusedOptions } from "./query-request.ts";

const { fieldsMax } = searchLimits;
/** Maximum number of steps, and of reducers in one step. */
const stepsMax = 1024;
const cursorCountDefault = 1000;

function parseReducer(reader: ArgumentReader): ReduceClause {
  const name = reader.name("REDUCE");
  const args = reader.list("REDUCE", fieldsMax);
  const generated = `__generated_alias${name}${args.map(propertyName).join(",")}`.toLowerCase();
  return { name, args, alias: reader.take("AS") ? reader.name("AS") : generated };
}

function parseGroup(reader: ArgumentReader): GroupStep {
  const properties = reader.list("GROUPBY", fieldsMax).map(propertyName);
  const reducers: ReduceClause[] = [];
  while (reducers.length < stepsMax && reader.take("REDUCE")) reducers.push(parseReducer(reader));
  return { kind: "group", properties, reducers };
}

function parseSort(reader: ArgumentReader): SortStep {
  const keys: { name: string; isDescending: boolean }[] = [];
  for (const word of reader.list("SORTBY", fieldsMax)) {
    const last = keys.at(-1);
    if (!/^(asc|desc)$/i.test(word)) keys.push({ name: propertyName(word), isDescending: false });
    else if (last === undefined) throw badArguments("SORTBY", "A direction must follow a property");
    else last.isDescending = word.toUpperCase() === "DESC";
  }
  return { kind: "sort", keys };
}

function parseStep(reader: ArgumentReader): Step {
  if (reader.take("GROUPBY")) return parseGroup(reader);
  if (reader.take("FILTER")) return { kind: "filter", expression: reader.text("FILTER") };
  if (reader.take("LOAD"))
    return { kind: "load", projections: reader.take("*") ? "all" : reader.projections("LOAD") };
  if (!reader.take("APPLY")) throw reader.unexpected(refusedOptions);
  const expression = reader.text("APPLY");
  return { kind: "apply", expression, alias: reader.take("AS") ? reader.name("AS") : expression };
}

/** Reads `[COUNT count] [MAXIDLE ms]`. */
export function parseCursorOptions(reader: ArgumentReader): Partial<CursorOptions> {
  const options: { count?: number; idleMs?: number } = {};
  for (;;) {
    if (reader.take("COUNT")) options.count = reader.integer("COUNT", 1);
    else if (!reader.take("MAXIDLE")) return options;
    else options.idleMs = Math.min(reader.number("MAXIDLE", 1, Infinity), cursorIdleMsMax);
  }
}

export class AggregateOptions {
  readonly request: QueryRequest;
  readonly steps: Step[] = [];
  /** What the steps take once they are compiled. */
  readonly memory = new CompiledMemory();
  addsScores = false;
  /** Null without WITHCURSOR. */
  cursor: CursorOptions | null = null;
  /**
   * The position of the last SORTBY or LIMIT since GROUPBY, or -1. As in Redis, the two form one
   * step in the place of the earlier one, which sorts first, and has the last LIMIT or MAX.
   */
  private arrangedAt = -1;

  /** @param parseOther - Reads an option of FT.HYBRID, or returns false if none comes next. */
  constructor(
    reader: ArgumentReader,
    request = new QueryRequest(reader),
    parseOther = () => false,
  ) {
    this.request = request;
    while (reader.hasMore)
      if (!parseOther() && !this.request.parseOption(reader)) this.parseOption(reader);
  }

  private parseOption(reader: ArgumentReader): void {
    if (reader.take("ADDSCORES")) this.addsScores = true;
    else if (reader.take("WITHCURSOR"))
      this.cursor = {
        count: cursorCountDefault,
        idleMs: cursorIdleMsMax,
        ...parseCursorOptions(reader),
      };
    else if (reader.take("SORTBY")) this.parseSort(reader);
    else if (reader.take("LIMIT")) this.setLimit(reader.integer("LIMIT"), reader.integer("LIMIT"));
    else this.addStep(parseStep(reader));
  }

  private parseSort(reader: ArgumentReader): void {
    const { steps, arrangedAt: at } = this;
    const step = parseSort(reader);
    const earlier = steps[at];
    const joinsLimit = earlier?.kind === "limit" && steps[at - 1]?.kind !== "sort";
    if (step.keys.length > 0) this.addStep(step, joinsLimit ? at : steps.length);
    const max = reader.take("MAX") ? reader.integer("MAX") : 0;
    if (max > 0) this.setLimit(joinsLimit ? earlier.offset : 0, max);
  }

  private setLimit(offset: number, count: number): void {
    const { steps, arrangedAt: at } = this;
    const step: Step = { kind: "limit", offset, count };
    if (steps[at]?.kind === "limit") steps[at] = step;
    else this.addStep(step, at < 0 ? steps.length : at + 1);
  }

  private addStep(step: Step, at = this.steps.length): void {
    const { steps } = this;
    if (steps.length === stepsMax) throw new CommandError(`ERR more than ${stepsMax} steps`);
    this.memory.add(bytesOfStep(step));
    steps.splice(at, 0, step);
    const last = steps.findLastIndex(({ kind }) => ["sort", "limit", "group"].includes(kind));
    this.arrangedAt = steps[last]?.kind === "group" ? -1 : last;
  }
}
