/**
 * The format strings of the `struct` library, with the sizes of 64-bit Linux.
 * https://redis.io/docs/latest/develop/programmability/lua-api/#struct-library
 *
 * A format is a sequence of options, and ends at the first NUL. An option is a character, which for
 * `c`, `i`, `I` and `!` may be followed by a number. Options are read one at a time, so a script
 * sees the error for a bad option only if the values before it were valid.
 * @module
 */

export class FormatError extends Error {
  override readonly name = "FormatError";
  /** The argument of the Lua function that the error blames, or 0 for none. */
  readonly argument: number;

  constructor(message: string, argument = 0) {
    super(message);
    this.argument = argument;
  }
}

interface Option {
  /** A `number` is aligned, and `bytes` are not. The other kinds stand for no value. */
  readonly kind: "number" | "bytes" | "alignment" | "order" | "space";
  /** In bytes. It is 0 if the value determines it. */
  readonly size: number;
  /** If present, a number after the option replaces `size`. */
  readonly sizeMax?: number;
}

const int32Max = 2 ** 31 - 1;
/** Any further digit is read as the next option. */
const digitsMax = 400;

const table: Readonly<Record<string, Option>> = {
  bB: { kind: "number", size: 1 },
  hH: { kind: "number", size: 2 },
  f: { kind: "number", size: 4 },
  lLTd: { kind: "number", size: 8 },
  iI: { kind: "number", size: 4, sizeMax: 32 },
  x: { kind: "bytes", size: 1 },
  c: { kind: "bytes", size: 1, sizeMax: int32Max },
  s: { kind: "bytes", size: 0 },
  "!": { kind: "alignment", size: 8, sizeMax: int32Max },
  "<>": { kind: "order", size: 0 },
  " ": { kind: "space", size: 0 },
};

const options = new Map(
  Object.entries(table).flatMap(([names, option]) => [...names].map((name) => [name, option])),
);

const isDigit = (character: string): boolean => character >= "0" && character <= "9";

/** A cursor over the options of a format that stand for a value. */
export class StructFormat {
  option = "";
  /** In bytes. It is 0 for `s` and `c0`. */
  size = 0;
  /** The number of bytes that precede the value, to align it. */
  padding = 0;
  isLittle = true;
  private alignmentMax = 1;
  private readonly text: string;
  private at = 0;

  /** @param text - Encoded as latin1. */
  constructor(text: string) {
    const end = text.indexOf("\0");
    this.text = end < 0 ? text : text.slice(0, end);
  }

  /**
   * Advances to the next value. Integers of size 0 are skipped.
   * @param position - The offset in the packed data at which its padding would begin.
   * @returns false at the end of the format.
   * @throws FormatError
   */
  next(position: number): boolean {
    while (this.at < this.text.length) {
      const name = this.text[this.at++];
      const option = options.get(name);
      if (option === undefined) throw new FormatError(`invalid format option '${name}'`, 1);
      const { kind } = option;
      const size = this.readSize(option);
      if (kind === "order") this.isLittle = name === "<";
      else if (kind === "alignment") this.limitAlignment(size);
      else if (kind === "bytes" || size > 0) {
        this.option = name;
        this.size = size;
        this.padding =
          kind === "bytes" ? 0 : paddingAt(position, Math.min(size, this.alignmentMax));
        return true;
      }
    }
    return false;
  }

  private readSize({ size, sizeMax }: Option): number {
    if (sizeMax === undefined) return size;
    const { text, at: start } = this;
    const end = Math.min(text.length, start + digitsMax);
    while (this.at < end && isDigit(text[this.at])) this.at++;
    const given = this.at === start ? size : Number(text.slice(start, this.at));
    if (given > int32Max) throw new FormatError("integral size overflow");
    if (given > sizeMax)
      throw new FormatError(`integral size ${given} is larger than limit of ${sizeMax}`);
    return given;
  }

  private limitAlignment(bytes: number): void {
    if (bytes !== 2 ** (31 - Math.clz32(bytes)))
      throw new FormatError(`alignment ${bytes} is not a power of 2`);
    this.alignmentMax = bytes;
  }
}

/**
 * The distance to the next multiple of `alignment`, if that is a power of two. For a size such as
 * that of `i3`, the result aligns nothing, but it is the padding that Redis's data contain.
 */
function paddingAt(position: number, alignment: number): number {
  const mask = alignment - 1;
  return (alignment - (position & mask)) & mask;
}
