/**
 * Presents a key with many elements as a paginated table.
 * @module
 */
import type { Bytes } from "./bytes.ts";
import { type Filter, matcherOf } from "./filter.ts";
import type { Action, Form, Input } from "./forms.tsx";
import { isCut, type Redis, type Reply, valueBytesMax, type Words } from "./redis.ts";

export interface Row {
  readonly id: string;
  /** A reply holds user data, whereas a string is one or two lines of the page's own text. */
  readonly cells: readonly (Reply | string)[];
  readonly actions: readonly Action[];
  /** The nested elements, such as the consumers of a group. */
  readonly inner?: readonly Collection[];
}

export interface PageRequest {
  /** The previous page's `next`, or null for the first page. */
  readonly from: Bytes | null;
  /** The contents of the `Collection.search` field. */
  readonly search: Filter;
  readonly size: number;
  readonly isReversed: boolean;
}

interface Rows {
  readonly rows: readonly Row[];
  /** Null on the last page. */
  readonly next: Bytes | null;
  /** The number of elements that no page can show. */
  readonly unlisted?: number;
}

export interface Collection {
  readonly title: string;
  /** A title that ends with `#` marks a numeric column. */
  readonly columns: readonly string[];
  /** The label of the search field. */
  readonly search?: string;
  /** True if that field finds names, and false if it takes a position. */
  readonly findsNames?: boolean;
  /** The labels of the two sort directions. */
  readonly orders?: readonly [string, string];
  page(request: PageRequest): Promise<Rows>;
  readonly add?: Action;
}

/** Describes one type of key. */
export interface KeyType {
  readonly title: string;
  /** The command that creates a key of this type. */
  readonly creator: string;
  /** The command that counts the elements, and the singular noun for an element. */
  readonly length: readonly [command: string, noun: string];
  /** Finds the count in the reply of that command, if the reply is not a number. */
  lengthIn?(reply: Reply): number;
  /** The form inputs for a new key, and the commands that create it. */
  readonly inputs: readonly Input[];
  create(key: Bytes, values: readonly Bytes[]): Words[];
  /** Empty for a type that has a view of its own. */
  collections(redis: Redis, key: Bytes): readonly Collection[];
}

/** Small enough for all strings on a page to fit into one response. */
export const limitsOf = ({ size }: PageRequest) => ({
  previewBytes: Math.floor(valueBytesMax / size),
});

/** A search makes this many calls for a page, so a page may be empty and still have a successor. */
export const searchCallsMax = 20;
/** The number of elements that each of these calls examines. */
export const searchCountOf = ({ size }: PageRequest): number => size * 20;

/**
 * Returns the next names from HSCAN or SSCAN. A literal search matches any part of a name. A name
 * that was cut is kept, because the match may be in its rest.
 */
export async function scanPage(redis: Redis, head: Words, request: PageRequest, tail: Words = []) {
  const { search, size } = request;
  const { pattern, fits } = matcherOf(search, "anywhere");
  const filter = search.text === "" ? [] : ["MATCH", pattern];
  const countMax = search.text === "" ? size : searchCountOf(request);
  const items: Reply[] = [];
  let cursor = request.from ?? "0";
  const wordsFor = (count: number) => [...head, cursor, "COUNT", count, ...filter, ...tail];
  for (let calls = 0; calls < searchCallsMax && items.length < size / 2; calls++) {
    const [next, found] = (await redis.page(wordsFor, countMax, limitsOf(request))).items;
    items.push(...found.items.filter((name) => search.isPattern || isCut(name) || fits(name.text)));
    cursor = next.text;
    if (cursor === "0") break;
  }
  return { items, next: cursor === "0" ? null : cursor };
}

/** For a read whose reply `editableIf` or a similar check examines with `isCut`. */
export const longest = { previewBytes: valueBytesMax };

/** @throws unless a value is still the one whose beginning a row shows. */
export function requireSame(shown: Reply, now: Reply): void {
  if (now.kind === shown.kind && now.length === shown.length && now.text.startsWith(shown.text))
    return;
  throw new Error("Another client has changed the data since it was shown. Try again");
}

export const opening = (form: Action["form"]): Action => ({ title: "Open", needs: [], form });

/** Makes a form read-only unless the user has permission and the page has loaded all its bytes. */
export function editableIf(redis: Redis, needs: string[], form: Form, ...shown: Reply[]): Form {
  if (shown.some(({ kind }) => kind === "nil")) throw new Error("The element no longer exists");
  const lacks = redis.lacks(...needs);
  const note = shown.some(isCut)
    ? "Only the beginning is shown. With a smaller page size, up to 1 MiB of an element is shown."
    : lacks && `Read-only. ${lacks}.`;
  if (note === undefined && form.change !== undefined) return form;
  const inputs = form.inputs.map((input) => ({ ...input, readOnly: true }));
  return { title: form.title, inputs, ...(note && { note }) };
}

/** The actions that need the element's full name. */
export const ifWhole = (name: Reply, ...actions: Action[]): Action[] =>
  isCut(name) ? [] : actions;

/** The items before and after the one at this index. */
export const neighborsOf = <Item>(items: readonly Item[], index: number): Item[] => [
  ...items.slice(Math.max(0, index - 1), index),
  ...items.slice(index + 1, index + 2),
];
