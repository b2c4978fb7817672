/**
 * Runs the steps of FT.AGGREGATE. Everything up to the last GROUPBY or SORTBY runs immediately. The
 * remaining steps run for one page at a time, so a cursor can walk a large index, and reads each
 * document only when it returns it.
 * @module
 */

import { price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Cell, cellOf, compareCells, operandOf, valueOfCell } from "../expressions/cells.ts";
import { compileExpression } from "../expressions/expression.ts";
import { bytesOfValue, isList, isTrue, payForValue, type Value } from "../expressions/values.ts";
import { type Comparator, TopK } from "../structures/top-k.ts";
import type { Parameters } from "../text/scanner.ts";
import { Grouping } from "./grouping.ts";
import type { Attribute, PartialGroup, RowSource } from "./row-source.ts";
import { type Column, cellIn, noDocument, type Row, RowLayout } from "./rows.ts";
import type { GroupStep, SortStep, Step, StreamingStep } from "./steps.ts";

export interface PipelineOptions {
  readonly steps: readonly Step[];
  readonly parameters: Parameters;
  /** ADDSCORES: rows have the property `__score`. */
  readonly addsScores: boolean;
  /** True for a cursor, for which SORTBY keeps all rows by default. */
  readonly isPaged?: boolean;
  /** Returns an integer in [0, bound). */
  readonly random: (bound: number) => number;
}

export interface Page {
  /** The number of results before the final LIMIT, or with a final FILTER the size of this page. */
  readonly total: number;
  readonly rows: readonly (readonly (readonly [name: string, value: Value])[])[];
  readonly isLast: boolean;
  /** Advances the pipeline past this page. A read that has to be repeated does not call it. */
  commit(): void;
}

/** A compiled streaming step. @param arrived - The number of rows that reached it earlier. */
type Operator = (row: Row, arrived: number) => "keep" | "drop" | "stop";

/** How far the streaming steps have come. */
interface Progress {
  position: number;
  /** For each operator, the number of rows that have reached it. */
  readonly arrived: number[];
}

const rowUnits = 30;
const rowBytes = 96;
/** The heap memory of a value in a row, without the bytes of a string. */
const slotBytes = 24;
/** The cost of writing one element of a list to the reply. */
const repliedElementUnits = 50;

export class Pipeline {
  readonly source: RowSource;
  /** The attributes that the pipeline loads, and those that it needs before its first page. */
  readonly attributes: { readonly all: ReadonlySet<Attribute>; immediate: readonly Attribute[] };
  private readonly options: PipelineOptions;
  private layout: RowLayout;
  /** The input of `operators`: the query's documents, or the output of a GROUPBY or SORTBY. */
  private input: Int32Array | readonly Row[];
  private operators: Operator[] = [];
  private progress: Progress = { position: 0, arrived: [] };
  /** The size of `input` before MAX, or null if a FILTER follows. */
  private total: number | null;
  /** See `RowSource.omitted`. It is 0 after the step that would have dropped these results. */
  private omitted: number;

  /** @throws CommandError if a step is invalid, or if the budget is spent. */
  constructor(source: RowSource, options: PipelineOptions) {
    const layout = new RowLayout(source);
    this.source = source;
    this.options = options;
    this.input = source.docs;
    this.omitted = source.omitted;
    this.total = source.docs.length + source.omitted;
    this.layout = layout;
    this.attributes = { all: layout.attributes, immediate: [] };
    for (const name of source.distanceNames) layout.define(name, layout.from(`distance:${name}`));
    if (options.addsScores) layout.define("__score", layout.from("score"));
    for (const [n, step] of options.steps.entries()) {
      if (step.kind === "group") this.group(step);
      else if (step.kind === "sort") this.sort(step, options.steps[n + 1]);
      else this.addStreaming(step);
    }
  }

  /** The approximate memory that a cursor holds by keeping this pipeline. */
  get bytes(): number {
    const { input, source } = this;
    if (input instanceof Int32Array) return source.bytes;
    const sizeOf = ({ values }: Row): number =>
      values.reduce<number>(
        (sum, value) => sum + bytesOfValue(value ?? null),
        rowBytes + 8 * values.length,
      );
    return input.reduce((sum, row) => sum + sizeOf(row), source.bytes);
  }

  /** Computes the next rows, without advancing. @param count - May be Infinity. */
  read(count: number): Page {
    const { source, layout } = this;
    const { budget } = source;
    const progress = { ...this.progress, arrived: [...this.progress.arrived] };
    const taken: Row[] = [];
    for (const row of this.stream(progress).take(count)) {
      budget.hold(rowBytes + slotBytes * (row.values.length + layout.columns.size));
      taken.push(row);
    }
    if (layout.showsDocuments) source.prefetch(taken.map(({ doc }) => doc));
    const rows = taken.map((row) => {
      budget.pay((layout.columns.size + 1) * price.kept);
      const properties = layout.propertiesOf(row);
      for (const [name, value] of properties) {
        payForValue(budget, name);
        payForValue(budget, value);
        if (isList(value)) budget.pay(value.length * repliedElementUnits);
      }
      return properties;
    });
    const isLast = progress.position === this.input.length;
    const commit = (): void => {
      this.progress = progress;
    };
    return { total: this.total ?? rows.length, rows, isLast, commit };
  }

  /** The documents that pass all steps, and the number that SORTBY or LIMIT has left out. */
  remainingDocuments(): { docs: number[]; omitted: number } {
    const rows = Iterator.from(this.allRows());
    const docs = rows.map(({ doc }) => doc).toArray();
    return { docs, omitted: (this.total ?? docs.length) - docs.length };
  }

  /** Runs a further GROUPBY, and returns the states of its reducers instead of their results. */
  partialGroups(step: GroupStep): Iterable<PartialGroup> {
    const grouping = new Grouping(step, this.layout, this.source, this.options.random);
    grouping.add(this.allRows());
    return grouping.partialGroups();
  }

  /** Passes the remaining input through the operators. */
  private *stream(progress: Progress): Generator<Row> {
    const { input, operators, source } = this;
    const { arrived } = progress;
    const upcoming = (): Iterable<number> => documentsOf(input, progress.position - 1);
    while (progress.position < input.length) {
      const item = input[progress.position++];
      const row = typeof item === "number" ? { doc: item, values: [] } : copyOf(item);
      source.budget.pay(rowUnits + operators.length * price.visit + row.values.length);
      if (row.doc !== noDocument && !source.exists(row.doc, upcoming)) continue;
      let outcome = "keep";
      for (let n = 0; n < operators.length && outcome === "keep"; n++) {
        arrived[n] = (arrived[n] ?? 0) + 1;
        outcome = operators[n](row, arrived[n] - 1);
      }
      if (outcome === "stop") progress.position = input.length;
      if (outcome === "keep") yield row;
    }
  }

  /** The input for a step that needs all rows. The step's properties must have been resolved. */
  private allRows(): Iterable<Row> {
    const { input, layout, source } = this;
    if (layout.hasDocuments) this.attributes.immediate = [...layout.usedAttributes];
    if (layout.usesDocuments && input instanceof Int32Array) source.prefetch(input);
    return this.stream({ position: 0, arrived: [] });
  }

  private restart(rows: readonly Row[], total: number): void {
    this.input = rows;
    this.operators = [];
    this.total = total;
    this.omitted = 0;
  }

  private group(step: GroupStep): void {
    const grouping = new Grouping(step, this.layout, this.source, this.options.random);
    grouping.add(this.allRows());
    if (this.layout.hasDocuments) grouping.merge(this.source.partialGroups());
    const rows = grouping.results();
    this.layout = grouping.layout;
    this.restart(rows, rows.length);
  }

  /** @param next - If it is a LIMIT, only the rows up to its end are kept. */
  private sort({ keys }: SortStep, next: Step | undefined): void {
    const { source } = this;
    const { budget } = source;
    const columns = keys.map(({ name }) => this.layout.use(name));
    const endsDescending = keys.at(-1)?.isDescending === true;
    const compare: Comparator<{ row: Row; values: Value[] }> = (one, other) => {
      for (const [n, { isDescending }] of keys.entries()) {
        const order = compareCells(one.values[n], other.values[n], isDescending, budget);
        if (order !== 0) return order;
        budget.pay(price.comparison);
      }
      return one.row.doc === noDocument
        ? 0
        : source.compare(one.row.doc, other.row.doc, endsDescending);
    };
    const keepsTen = !this.options.isPaged && source.schema.features.has("search-sort-keeps-ten");
    const byDefault = keepsTen ? 10 : Infinity;
    const needed = next?.kind === "limit" ? next.offset + next.count : byDefault;
    const best = new TopK(needed, compare, budget);
    let total = 0;
    for (const row of this.allRows()) {
      budget.pay(columns.length * price.visit);
      const values = columns.map((column) => cellIn(row, column));
      const bytes = 2 * rowBytes + slotBytes * (row.values.length + values.length);
      if (total++ < needed) budget.hold(bytes);
      best.add({ row, values });
    }
    const rows = best.sorted().map(({ row }) => row);
    this.restart(rows, total + this.omitted);
  }

  private addStreaming(step: StreamingStep): void {
    const { layout, operators } = this;
    if (step.kind === "load") {
      if (!layout.hasDocuments) throw new CommandError("LOAD cannot be applied after GROUPBY");
      if (step.projections === "all") layout.loadAll();
      else for (const { name, alias } of step.projections) layout.load(name, alias);
    } else if (step.kind === "limit") {
      const { offset, count } = step;
      this.omitted = 0;
      operators.push((_, arrived) => {
        if (arrived >= offset + count) return "stop";
        return arrived < offset ? "drop" : "keep";
      });
    } else if (step.kind === "filter") {
      const evaluate = this.compile(step.expression);
      this.total = null;
      operators.push((row) => (isTrue(valueOfCell(evaluate(row))) ? "keep" : "drop"));
    } else {
      const evaluate = this.compile(step.expression);
      const { slot } = layout.define(step.alias);
      operators.push((row) => {
        row.values[slot] = evaluate(row);
        return "keep";
      });
    }
  }

  private compile(text: string): (row: Row) => Cell {
    const { source, layout, options } = this;
    const { properties, isProperty, evaluate } = compileExpression(
      text,
      options.parameters,
      source.budget,
    );
    const columns = new Map(properties.values().map((name) => [name, layout.use(name)]));
    const [first] = columns.values();
    if (isProperty) return (row) => cellIn(row, first);
    return (row) => {
      const get = (name: string) => operandOf(cellIn(row, columns.get(name) as Column));
      return cellOf(evaluate({ budget: source.budget, get }));
    };
  }
}

function* documentsOf(input: Int32Array | readonly Row[], start: number): Generator<number> {
  for (let at = start; at < input.length; at++) {
    const item = input[at];
    yield typeof item === "number" ? item : item.doc;
  }
}

/** Later steps must not add their values to a row that a cursor keeps. */
const copyOf = ({ doc, values }: Row): Row => ({ doc, values: values.slice() });
