/**
 * The types of the parameters of an action. One shape reads a parameter of both protocols: a value
 * of the JSON protocol, or the dotted names of the Query protocol, such as `Attribute.1.Name`.
 * @module
 */
import { invalidValue, SqsError } from "../errors.ts";

/** The parameters whose names share a prefix. */
export interface QueryNode {
  value?: string;
  readonly children: Map<string, QueryNode>;
}

export interface Shape<Value> {
  /** The names in the Query protocol, in addition to the field's name. */
  readonly queryNames?: readonly string[];
  /** @throws SerializationException. */
  fromJson(value: unknown, name: string): Value;
  /** @throws InvalidParameterValue. */
  fromQuery(node: QueryNode, name: string): Value;
}

type ValueOf<Of> = Of extends Shape<infer Value> ? Value : never;
export type Members = Readonly<Record<string, Shape<unknown>>>;
/** The action checks which parameters it requires. */
export type Input<Of extends Members> = { readonly [Name in keyof Of]?: ValueOf<Of[Name]> };

function wrongType(name: string, type: string): never {
  throw new SqsError("SerializationException", `The parameter ${name} must be ${type}.`);
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export const text: Shape<string> = {
  fromJson: (value, name) => (typeof value === "string" ? value : wrongType(name, "a string")),
  fromQuery: ({ value = "" }) => value,
};

export const integer: Shape<number> = {
  fromJson(value, name) {
    // AWS also accepts a quoted number.
    const number = typeof value === "string" && /^-?\d+$/.test(value) ? Number(value) : value;
    return Number.isInteger(number) ? (number as number) : wrongType(name, "an integer");
  },
  fromQuery({ value = "" }, name) {
    if (/^[+-]?\d{1,15}$/.test(value)) return Number(value);
    throw invalidValue(name, value, "Must be an integer.");
  },
};

function decodeBase64(value: string, name: string): Buffer {
  // A pattern that also accepts white space at the end takes quadratic time for line feeds.
  if (!/^[A-Za-z0-9+/\r\n]*={0,2}$/.test(value.trimEnd())) wrongType(name, "base64");
  return Buffer.from(value, "base64");
}

export const blob: Shape<Buffer> = {
  fromJson: (value, name) => decodeBase64(text.fromJson(value, name), name),
  fromQuery: ({ value = "" }, name) => decodeBase64(value, name),
};

/** The items `NAME.1`, `NAME.2` … in order. A single item may also be given without a number. */
function itemsOf(node: QueryNode): QueryNode[] {
  const numbered = [...node.children].filter(([part]) => /^\d+$/.test(part));
  if (numbered.length === 0) return node.children.size > 0 || node.value ? [node] : [];
  return numbered.sort(([one], [other]) => Number(one) - Number(other)).map(([, item]) => item);
}

export function list<Item>(item: Shape<Item>, ...queryNames: string[]): Shape<Item[]> {
  return {
    queryNames,
    fromJson: (value, name) =>
      Array.isArray(value)
        ? value.map((one) => item.fromJson(one, name))
        : wrongType(name, "a list"),
    fromQuery: (node, name) => itemsOf(node).map((one) => item.fromQuery(one, name)),
  };
}

const absent: QueryNode = { children: new Map() };

/** @param keyName - Names the key of a pair in the Query protocol. */
export function map<Item>(
  item: Shape<Item>,
  queryName: string,
  keyName = "Name",
): Shape<Map<string, Item>> {
  return {
    queryNames: [queryName],
    fromJson(value, name) {
      if (!isObject(value)) wrongType(name, "a map");
      return new Map(Object.entries(value).map(([key, one]) => [key, item.fromJson(one, name)]));
    },
    fromQuery(node, name) {
      const found = new Map<string, Item>();
      for (const { children } of itemsOf(node)) {
        const key = children.get(keyName)?.value ?? "";
        if (found.has(key)) throw invalidValue(queryName, key, "The name must be unique.");
        found.set(key, item.fromQuery(children.get("Value") ?? absent, name));
      }
      return found;
    },
  };
}

/** Ignores unknown members, as AWS does. */
export function structure<Of extends Members>(members: Of): Shape<Input<Of>> {
  const pairs = Object.entries(members);
  return {
    fromJson(value, name) {
      if (!isObject(value)) wrongType(name, "a structure");
      const input: Record<string, unknown> = {};
      for (const [member, shape] of pairs) {
        const given = value[member];
        if (given !== undefined && given !== null) input[member] = shape.fromJson(given, member);
      }
      return input as Input<Of>;
    },
    fromQuery({ children }) {
      const input: Record<string, unknown> = {};
      for (const [member, shape] of pairs) {
        const name = [...(shape.queryNames ?? []), member].find((one) => children.has(one));
        if (name !== undefined)
          input[member] = shape.fromQuery(children.get(name) as QueryNode, name);
      }
      return input as Input<Of>;
    },
  };
}
