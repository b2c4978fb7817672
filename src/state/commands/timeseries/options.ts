/**
 * The options with which a series is created or altered. As in Redis, a keyword counts wherever it
 * stands, and other words are ignored. Some client libraries rely on this, because they send
 * options after LABELS.
 * @module
 */
import { keyBytesMax } from "../../search/index/search-index.ts";
import type { Args } from "../args.ts";
import { parseDouble, shortDouble } from "../doubles.ts";
import {
  descriptionBytesMax,
  Head,
  type Label,
  labelBytesOf,
  type Policy,
  policies,
} from "./head.ts";
import { tooMuchDescription } from "./series.ts";
import { integerAt, parseTime, seriesError } from "./time.ts";

export const chunkBytesMin = 48;
export const chunkBytesMax = 1_048_576;
/** A filter could not name a value with one of these characters. */
const listCharacters = [..."(),"];

const policySyntax = "{block=|first=|last=|min=|max=|sum=}";
/** In the notation of syntax.ts. */
export const optionSyntax = {
  retention: "retention:integer=RETENTION?",
  encoding: "encoding=ENCODING?{compressed=|uncompressed=}",
  chunkSize: "size:integer='CHUNK_SIZE'?",
  policy: `policy='DUPLICATE_POLICY'?${policySyntax}`,
  onDuplicate: `override='ON_DUPLICATE'?${policySyntax}`,
  ignore: "ignore=IGNORE?{max-time-diff:integer max-value-diff:double}",
  labels: "labels=LABELS?*{label value}",
} as const;

/** The position after a keyword that is at `first` or later, or -1 if there is no such keyword. */
export function afterKeyword(args: Args, first: number, keyword: string): number {
  for (let at = first; at < args.count; at++) if (args.is(at, keyword)) return at + 1;
  return -1;
}

/** Argument n as a double that is not NaN, or null if it is none, or does not exist. */
export function doubleAt(args: Args, n: number): number | null {
  if (n >= args.count) return null;
  const short = shortDouble(args.buffer, args.start(n), args.end(n));
  return Number.isNaN(short) ? parseDouble(args.text(n)) : short;
}

/** @returns null if the keyword is absent. */
export function parsePolicy(args: Args, first: number, keyword: string): Policy | null {
  const at = afterKeyword(args, first, keyword);
  if (at < 0) return null;
  if (at === args.count) throw seriesError("Couldn't parse DUPLICATE_POLICY");
  const policy = policies.find((name) => args.is(at, name));
  if (policy === undefined) throw seriesError("Unknown DUPLICATE_POLICY");
  return policy;
}

function parseLabels(args: Args, first: number): Label[] {
  const labels: Label[] = [];
  let bytes = 0;
  for (let at = first; at + 1 < args.count; at += 2) {
    const label = [args.bytes(at), args.bytes(at + 1)] as const;
    const [name, value] = label;
    bytes += labelBytesOf(label);
    if (bytes > descriptionBytesMax) throw tooMuchDescription();
    if (name.length === 0 || value.length === 0 || listCharacters.some((c) => value.includes(c)))
      throw seriesError("Couldn't parse LABELS");
    labels.push(label);
  }
  if (labels.length > 0 && args.length(0) > keyBytesMax)
    throw seriesError(`the name of a series with labels may have at most ${keyBytesMax} bytes`);
  return labels;
}

function parseChunkBytes(args: Args, at: number): number {
  const bytes = integerAt(args, at);
  if (bytes === null) throw seriesError("Couldn't parse CHUNK_SIZE");
  if (bytes < chunkBytesMin || bytes > chunkBytesMax || Number(bytes) % 8 !== 0)
    throw seriesError(
      "CHUNK_SIZE value must be a multiple of 8 in the range " +
        `[${chunkBytesMin} .. ${chunkBytesMax}]`,
    );
  return Number(bytes);
}

function parseIsUncompressed(args: Args, first: number): boolean {
  const at = afterKeyword(args, first, "encoding");
  if (at < 0) return afterKeyword(args, first, "uncompressed") >= 0;
  const encoding = at < args.count ? args.beginning(at, 16).toLowerCase() : "";
  if (encoding !== "compressed" && encoding !== "uncompressed")
    throw seriesError("unknown ENCODING parameter");
  return encoding === "uncompressed";
}

function parseIgnore(head: Head, args: Args, at: number): void {
  const time = integerAt(args, at);
  const value = doubleAt(args, at + 1);
  if (time === null || value === null) throw seriesError("Couldn't parse IGNORE");
  if (time < 0 || value < 0) throw seriesError("IGNORE arguments cannot be negative");
  head.ignoredTime = time;
  head.ignoredValue = value;
}

/** Changes the settings that the arguments from `first` on name. @throws CommandError */
export function applyOptions(head: Head, args: Args, first: number): void {
  const find = (keyword: string): number => afterKeyword(args, first, keyword);
  const [labels, retention, chunkSize, ignore] = [
    "labels",
    "retention",
    "chunk_size",
    "ignore",
  ].map(find);
  if (labels >= 0) head.labels = parseLabels(args, labels);
  if (retention >= 0) head.retention = parseTime(args, retention, "Couldn't parse RETENTION");
  if (chunkSize >= 0) head.chunkBytes = parseChunkBytes(args, chunkSize);
  head.policy = parsePolicy(args, first, "duplicate_policy") ?? head.policy;
  if (ignore >= 0) parseIgnore(head, args, ignore);
}

/** The head of a new series. @throws CommandError */
export function newHead(args: Args, first: number): Head {
  const head = new Head();
  if (first >= args.count) return head;
  applyOptions(head, args, first);
  head.isUncompressed = parseIsUncompressed(args, first);
  return head;
}

/** See `CommandDefinition.addsLabels`. */
export const addsLabels = (args: Args): boolean => afterKeyword(args, 1, "labels") >= 0;
