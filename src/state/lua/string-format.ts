/**
 * `string.format`. The C type `long` has 32 bits in the Lua module, and 64 in Redis. Items such as
 * `%d` with a greater number are formatted here, and the C function does the rest.
 * @module
 */
import type { HostFunction } from "./host-functions.ts";
import type { LuaInstance } from "./instance.ts";

const pattern = /%(?:%|([-+ #0]*)(\d*)(?:\.(\d*))?(.))/gs;
const integerTypes = "diouxX";
const formatsKeptMax = 1000;
/** Longer formats are rare, and would take too much memory. */
const formatKeptBytesMax = 200;
/** Lua's stack cannot hold more values than this. */
const argumentsMax = 8000;
/** The C function rejects a format item with more flags or digits than this. */
const flagsMax = 5;
const digitsMax = 2;

/** Matches a format item for an integer. */
interface Item {
  /** Position in the format string. */
  readonly at: number;
  readonly length: number;
  readonly argument: number;
  readonly flags: string;
  readonly width: string;
  readonly precision: string | undefined;
  readonly type: string;
}

function integerItems(format: string): Item[] {
  const items: Item[] = [];
  let argument = 1;
  for (const match of format.matchAll(pattern)) {
    const [whole, flags = "", width = "", precision, type = "%"] = match;
    if (whole === "%%") continue;
    if (++argument > argumentsMax) break;
    const digits = Math.max(width.length, precision?.length ?? 0);
    if (integerTypes.includes(type) && flags.length <= flagsMax && digits <= digitsMax)
      items.push({
        at: match.index,
        length: whole.length,
        argument,
        flags,
        width,
        precision,
        type,
      });
  }
  return items;
}

/** Formats like `printf`, for a `value` that does not fit into 32 bits. */
function formatInteger(value: number, { flags, width, precision, type }: Item): string {
  const isSigned = type === "d" || type === "i";
  const bits = Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : -(2n ** 63n);
  const unsigned = BigInt.asUintN(64, bits);
  const radix = type === "o" ? 8 : 16;
  const size = bits < 0n ? -bits : bits;
  let digits =
    isSigned || type === "u" ? String(isSigned ? size : unsigned) : unsigned.toString(radix);
  if (type === "o" && flags.includes("#")) digits = `0${digits}`;
  digits = digits.padStart(Number(precision ?? 0), "0");
  const positive = flags.includes("+") ? "+" : flags.includes(" ") ? " " : "";
  let sign = isSigned ? (bits < 0n ? "-" : positive) : "";
  if (flags.includes("#") && type.toLowerCase() === "x") sign = "0x";
  const isFilled = flags.includes("0") && !flags.includes("-") && precision === undefined;
  if (isFilled) digits = digits.padStart(Number(width) - sign.length, "0");
  const text = sign + digits;
  const padded = flags.includes("-") ? text.padEnd(Number(width)) : text.padStart(Number(width));
  return type === "X" ? padded.toUpperCase() : padded;
}

/** @param original - The C function. It takes its arguments from the same stack. */
export function formatFunction(lua: LuaInstance, original: HostFunction): HostFunction {
  const { api } = lua;
  const known = new Map<string, readonly Item[]>();
  const itemsOf = (format: string): readonly Item[] => {
    let items = known.get(format);
    if (items === undefined) {
      items = integerItems(format);
      if (format.length > formatKeptBytesMax) return items;
      if (known.size >= formatsKeptMax) known.clear();
      known.set(format, items);
    }
    return items;
  };
  /** Replaces large integers with strings, and their format items with `%s`. */
  const replace = (L: number, format: string, items: readonly Item[]): void => {
    const count = api.lua_gettop(L);
    let changed = "";
    let from = 0;
    for (const item of items) {
      const { argument } = item;
      if (argument > count || api.lua_isnumber(L, argument) === 0) continue;
      const value = api.lua_tonumber(L, argument);
      if (value >= -(2 ** 31) && value < 2 ** 31) continue;
      lua.pushText(L, formatInteger(value, item));
      api.lua_replace(L, argument);
      changed += `${format.slice(from, item.at)}%s`;
      from = item.at + item.length;
    }
    if (from === 0) return;
    lua.pushText(L, changed + format.slice(from));
    api.lua_replace(L, 1);
  };
  return (L) => {
    if (api.lua_gettop(L) > 1 && lua.isType(L, 1, "string")) {
      const format = lua.text(L, 1) as string;
      lua.charge(format.length);
      const items = itemsOf(format);
      if (items.length > 0) replace(L, format, items);
    }
    return original(L);
  };
}
