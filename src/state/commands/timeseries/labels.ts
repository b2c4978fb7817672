/**
 * Filters on labels, such as `room=(hall,roof)`, and the labels that a reply shows.
 * https://redis.io/docs/latest/commands/ts.queryindex/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { Args } from "../args.ts";
import type { Label } from "./head.ts";
import { seriesError } from "./time.ts";

/** A label that was asked for. Its value is null if the series does not have it. */
export type ShownLabel = readonly [name: Buffer, value: Buffer | null];

/** Names and values have one character per byte. */
export interface Filter {
  readonly name: string;
  /** The label must have one of these values. Null stands for any value. */
  readonly values: ReadonlySet<string> | null;
  /** The series must not have such a label. */
  readonly isNegated: boolean;
}

/** The total length of the filters of one query. */
const filtersBytesMax = 1 << 20;
/** Longer terms are cut, which only makes the index suggest more candidates. */
const termLengthMax = 128;

export const textOf = (bytes: Buffer): string => bytes.toString("latin1");

/** The term under which the index lists the series that have this label. */
export const termOf = (name: string, value: string): string =>
  `${name}=${value}`.slice(0, termLengthMax);

function parseFilter(text: string): Filter {
  const [, name, not, value] = /^([^=]+?)(!?)=(.*)$/s.exec(text) ?? [];
  const isList = value?.startsWith("(");
  if (name === undefined || (isList && !value.endsWith(")")))
    throw seriesError("failed parsing labels");
  // `name=` asks for the absence of the label, and `name!=` for its presence.
  if (value === "") return { name, values: null, isNegated: not === "" };
  const values = new Set(isList ? value.slice(1, -1).split(",") : [value]);
  return { name, values, isNegated: not !== "" };
}

/** True for a filter whose series the index can list. */
export const isSelective = (filter: Filter): filter is Filter & { values: ReadonlySet<string> } =>
  filter.values !== null && !filter.isNegated;

/** Reads the filters among the arguments [first, end). */
export function parseFilters(args: Args, first: number, end: number): Filter[] {
  if (first < end && args.end(end - 1) - args.start(first) > filtersBytesMax)
    throw seriesError(`the filters of a query may have at most ${filtersBytesMax} bytes`);
  const filters: Filter[] = [];
  for (let at = first; at < end; at++) filters.push(parseFilter(args.text(at)));
  if (!filters.some(isSelective)) throw seriesError("please provide at least one matcher");
  return filters;
}

export function passes(labels: readonly Label[], filters: readonly Filter[]): boolean {
  const texts = labels.map((label) => label.map(textOf));
  return filters.every(
    ({ name, values, isNegated }) =>
      texts.some(([own, value]) => own === name && (values?.has(value) ?? true)) !== isNegated,
  );
}

/** WITHLABELS, or the names after SELECTED_LABELS. Without either, it is empty. */
export type LabelChoice = "all" | readonly Buffer[];

export const labelValue = (labels: readonly ShownLabel[], wanted: Buffer): Buffer | null =>
  labels.find(([name]) => name.equals(wanted))?.[1] ?? null;

export function chosenLabels(
  labels: readonly ShownLabel[],
  choice: LabelChoice,
): readonly ShownLabel[] {
  return choice === "all" ? labels : choice.map((name) => [name, labelValue(labels, name)]);
}

export function replyLabels(reply: Reply, labels: readonly ShownLabel[]): void {
  reply[reply.resp3 ? "map" : "array"](labels.length);
  for (const [name, value] of labels) {
    if (!reply.resp3) reply.array(2);
    reply.bulk(name);
    if (value === null) reply.nil();
    else reply.bulk(value);
  }
}
