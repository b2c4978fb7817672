/**
 * Parses the format strings of the `struct` library: a sequence of options such as `i4`, `c0` and
 * `!8`. http://www.inf.puc-rio.br/~roberto/struct/
 * @module
 */

const integerBytesMax = 32;
const alignmentDefault = 8;
const numberMax = 2147483647;

/** Sizes of C types on 64-bit Linux. */
const sizes: Readonly<Record<string, number>> = {
  b: 1,
  B: 1,
  h: 2,
  H: 2,
  l: 8,
  L: 8,
  T: 8,
  f: 4,
  d: 8,
  x: 1,
};

/** Thrown for an invalid format. `argument` is the number of the offending argument, or 0. */
export class FormatError extends Error {
  override readonly name = "FormatError";
  readonly argument: number;

  constructor(text: string, argument = 0) {
    super(text);
    this.argument = argument;
  }
}

export class StructFormat {
  /** Letter of the current option. */
  option = "";
  /** Size of its value in bytes, or 0 if the size depends on the value. */
  size = 0;
  /** Number of padding bytes before the value. */
  padding = 0;
  isLittle = true;
  private alignment = 1;
  private at = 0;
  private readonly text: string;

  constructor(text: string) {
    const zero = text.indexOf("\0");
    this.text = zero < 0 ? text : text.slice(0, zero);
  }

  /**
   * Reads the next option that has a value.
   * @param position - Number of bytes that precede it.
   * @returns false at the end.
   * @throws FormatError
   */
  next(position: number): boolean {
    while (this.at < this.text.length) {
      this.option = this.text[this.at++];
      this.size = this.sizeOf();
      this.padding = this.paddingAt(position);
      if (this.size > 0 || this.option === "c" || this.option === "s") return true;
      if (!"iI".includes(this.option)) this.control();
    }
    return false;
  }

  private number(absent: number): number {
    const digits = /^\d+/.exec(this.text.slice(this.at, this.at + 400))?.[0];
    if (digits === undefined) return absent;
    if (Number(digits) > numberMax) throw new FormatError("integral size overflow");
    this.at += digits.length;
    return Number(digits);
  }

  private sizeOf(): number {
    const { option } = this;
    if (option === "c") return this.number(1);
    if (option !== "i" && option !== "I") return sizes[option] ?? 0;
    const size = this.number(4);
    if (size > integerBytesMax)
      throw new FormatError(`integral size ${size} is larger than limit of ${integerBytesMax}`);
    return size;
  }

  private paddingAt(position: number): number {
    if (this.size === 0 || this.option === "c") return 0;
    const size = Math.min(this.size, this.alignment);
    return (size - (position & (size - 1))) & (size - 1);
  }

  /** Handles an option that changes how subsequent options are read. */
  private control(): void {
    const { option } = this;
    if (option === ">" || option === "<") this.isLittle = option === "<";
    else if (option === "!") {
      const alignment = this.number(alignmentDefault);
      if (alignment === 0 || (alignment & (alignment - 1)) !== 0)
        throw new FormatError(`alignment ${alignment} is not a power of 2`);
      this.alignment = alignment;
    } else if (option !== " ") throw new FormatError(`invalid format option '${option}'`, 1);
  }
}
