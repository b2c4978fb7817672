/**
 * Checks that a stream of bytes is valid RESP, and counts its replies. It keeps no bulk strings,
 * because a reply can be huge. Independent of src/resp, which it helps to test.
 * @module
 */

const lines: Readonly<Record<string, RegExp>> = {
  "+": /^[^\r\n]*$/,
  "-": /^[^\r\n]*$/,
  "(": /^[^\r\n]*$/,
  ":": /^-?\d{1,20}$/,
  ",": /^-?(inf|nan|[\d.]+(e[+-]?\d+)?)$/,
  "#": /^[tf]$/,
  _: /^$/,
};
const count = /^(-1|\d{1,19})$/;
const itemsPerCount: Readonly<Record<string, number>> = { "*": 1, "~": 1, ">": 1, "%": 2, "|": 2 };
const errorsKeptMax = 100;

export class ReplyChecker {
  /** Complete replies, without pushed messages. */
  replies = 0;
  /** The beginnings of the first error replies, also of nested ones. */
  readonly errors: string[] = [];
  /** The first violation of the protocol. */
  problem: string | null = null;
  /** Values that the current reply still needs. */
  private open = 0;
  private isPush = false;
  private line = "";
  /** Bytes of a bulk string that are still to come; -1 outside of one. */
  private bulkBytes = -1;

  /** False inside a reply. */
  get isBetweenReplies(): boolean {
    return this.open === 0 && this.line === "";
  }

  receive(data: Buffer): void {
    for (let at = 0; at < data.length && this.problem === null;) {
      const skipped = Math.min(Math.max(0, this.bulkBytes), data.length - at);
      this.bulkBytes -= skipped;
      at += skipped;
      const end = data.indexOf(10, at);
      this.line += data.toString("latin1", at, end < 0 ? data.length : end);
      if (end < 0) return;
      at = end + 1;
      const { line } = this;
      this.line = "";
      if (line.endsWith("\r") && this.take(line.slice(0, -1))) continue;
      this.problem = `invalid RESP in reply ${this.replies}: ${JSON.stringify(line.slice(0, 60))}`;
    }
  }

  /** @returns false for an invalid line. */
  private take(line: string): boolean {
    if (this.bulkBytes === 0) {
      this.bulkBytes = -1;
      this.ended(0);
      return line === "";
    }
    const type = line.slice(0, 1);
    const rest = line.slice(1);
    if (this.open === 0) {
      this.open = 1;
      this.isPush = type === ">";
    }
    if (type === "-" && this.errors.length < errorsKeptMax) this.errors.push(rest.slice(0, 300));
    if (type in lines) {
      this.ended(0);
      return lines[type].test(rest);
    }
    const isBulk = type === "$" || type === "=";
    if (!count.test(rest) || !(isBulk || type in itemsPerCount)) return false;
    if (rest === "-1") this.ended(0);
    else if (isBulk) this.bulkBytes = Number(rest);
    // An attribute precedes the value that it belongs to.
    else this.ended(Number(rest) * itemsPerCount[type] + (type === "|" ? 1 : 0));
    return true;
  }

  /** One value has ended, which announces `items` more. */
  private ended(items: number): void {
    this.open += items - 1;
    if (this.open === 0 && !this.isPush) this.replies++;
  }
}
