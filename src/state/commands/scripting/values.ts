/**
 * The arguments `numkeys [key ...] [arg ...]` of commands that run scripts.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { ScriptArguments } from "../../lua/engine.ts";
import type { Args } from "../args.ts";
import type { CommandContext, KeyPreload, KeySpec } from "../command.ts";

/** The keys, then the other values. */
export class ScriptValues implements ScriptArguments {
  readonly keyCount: number;
  readonly count: number;
  private readonly args: Args;
  private readonly first: number;

  /**
   * @param countAt - Position of `numkeys`.
   * @param notInteger - The error for a count that is not an integer.
   * @throws CommandError
   */
  constructor(args: Args, countAt: number, notInteger?: string) {
    const count = args.long(countAt, notInteger);
    this.args = args;
    this.first = countAt + 1;
    this.count = args.count - this.first;
    if (count > this.count)
      throw new CommandError("ERR Number of keys can't be greater than number of args");
    if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
    this.keyCount = count;
  }

  get buffer(): Buffer {
    return this.args.buffer;
  }
  start(n: number): number {
    return this.args.start(this.first + n);
  }
  end(n: number): number {
    return this.args.end(this.first + n);
  }

  /** Loads the keys before the command is proposed. */
  preload({ db }: CommandContext, needs: KeyPreload): void {
    for (let n = 0; n < this.keyCount; n++)
      needs.read(db, this.buffer.subarray(this.start(n), this.end(n)));
  }
}

/** The keys of a script, as in Redis. */
export function scriptKeys(access: "RW" | "RO"): readonly KeySpec[] {
  return [{ flags: access === "RW" ? "RW access update" : "RO access", keys: { countAt: 2 } }];
}
