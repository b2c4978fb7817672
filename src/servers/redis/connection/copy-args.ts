/**
 * Copies arguments, so that they outlive the buffer in which they were received.
 * @module
 */
import { Args } from "../../../state/commands/args.ts";

/** Copies `args` and the command name before them into a new buffer. */
export function copyArgs(args: Args): Args {
  const copy = new Args();
  copy.first = args.first;
  copy.count = args.count;
  const total = args.first + args.count;
  if (total === 0) return copy;
  const from = args.starts[0];
  copy.buffer = Buffer.from(args.buffer.subarray(from, args.ends[total - 1]));
  for (let i = 0; i < total; i++) {
    copy.starts.push(args.starts[i] - from);
    copy.ends.push(args.ends[i] - from);
  }
  return copy;
}
