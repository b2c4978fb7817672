/**
 * The state of a node in the fault test: the names of all entries, and a chain of digests. A file,
 * which lags behind, preserves it when the process is killed.
 * @module
 */
import { createHash } from "node:crypto";
import { appendFileSync, existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";

export interface Row {
  readonly name: string;
  /** Digest of this entry and all before it. */
  readonly digest: string;
}

export class ChainState {
  rows: Row[] = [];
  /** The file holds this many rows. */
  durable = 0;
  private readonly file: string;

  constructor(file: string) {
    this.file = file;
    if (existsSync(file)) this.load(readFileSync(file, "latin1"));
  }

  get last(): number {
    return this.rows.length;
  }

  /** Replaces everything, including the file's contents. A torn last line is ignored. */
  load(text: string): void {
    const lines = text.split("\n").slice(0, -1);
    this.rows = lines.map((line) => {
      const [name, digest] = line.split(" ") as [string, string];
      return { name, digest };
    });
    writeFileSync(`${this.file}.new`, this.text());
    renameSync(`${this.file}.new`, this.file);
    this.durable = this.last;
  }

  apply(index: number, entry: Buffer): void {
    if (index !== this.last + 1) throw new Error(`entry ${index} after ${this.last}`);
    const before = this.rows.at(-1)?.digest ?? "";
    const digest = createHash("sha256").update(before).update(entry).digest("hex").slice(0, 16);
    this.rows.push({ name: nameOf(entry), digest });
  }

  text(from = 0): string {
    return this.rows
      .slice(from)
      .map(({ name, digest }) => `${name} ${digest}\n`)
      .join("");
  }

  flush(): void {
    if (this.last === this.durable) return;
    appendFileSync(this.file, this.text(this.durable), "latin1");
    this.durable = this.last;
  }
}

const entryBytes = 200;
/** Larger entries are written in parts. */
export const partBytesMax = 1000;

/** Every tenth entry is a large one. */
export function entryOf(name: string): Buffer {
  return Buffer.from(name.padEnd(name.endsWith("7") ? 2.5 * partBytesMax : entryBytes));
}

function nameOf(entry: Buffer): string {
  return entry.toString("latin1").trimEnd();
}
