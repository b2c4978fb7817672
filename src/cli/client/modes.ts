/**
 * The options `--pipe`, `--scan`, `--eval` and `-x`, with the output and the exit statuses that
 * scripts for redis-cli expect. https://redis.io/docs/latest/develop/tools/cli/
 * @module
 */

import { buffer } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { encodeRequest } from "../../resp/requests.ts";
import { ReplyError } from "../../resp/values.ts";
import type { CliContext, Streams } from "../context.ts";
import { readText } from "../files.ts";
import { printable, quoted } from "./format.ts";
import type { Session } from "./session.ts";

/** The options, as both clients name them. */
export interface Modes {
  readonly pipe?: unknown;
  readonly pipeTimeout?: string | undefined;
  readonly scan?: unknown;
  readonly pattern?: string | undefined;
  readonly count?: string | undefined;
  readonly i?: string | undefined;
  readonly eval?: string | undefined;
  readonly x?: unknown;
}

/** Uses the whole session. @returns false for the exit status 1. */
export type Job = (session: Session) => Promise<boolean>;

const invalid = (detail: string) => new StrongroomError("CONFIG_INVALID", detail);

function write(stream: Streams["error"], text: Buffer | string): Promise<unknown> {
  return new Promise((written) => stream.write(text, written));
}

function msOf(flag: string, seconds: string): number {
  if (!/^\d*\.?\d+$/.test(seconds)) throw invalid(`${flag} must be a number of seconds`);
  return Number(seconds) * 1000;
}

function scanJob({ output, error }: Streams, modes: Modes, isRaw: boolean): Job {
  const { pattern = "*", count = "1000" } = modes;
  const pauseMs = msOf("-i", modes.i ?? "0");
  const newline = Buffer.from("\n");
  return async (session) => {
    for (let cursor = "0"; ; await (pauseMs > 0 ? delay(pauseMs) : null)) {
      const words = ["SCAN", cursor, "MATCH", pattern, "COUNT", count];
      // A cursor is valid only on its own node, so a lost connection must not be replaced.
      const reply = await session.current.call(words.map((word) => Buffer.from(word)));
      if (reply instanceof ReplyError) {
        await write(error, `SCAN error: ${printable(reply.message)}\n`);
        return false;
      }
      const [next, keys] = reply as [Buffer, Buffer[]];
      const lines = keys.flatMap((key) => [isRaw ? key : Buffer.from(quoted(key)), newline]);
      await write(output, Buffer.concat(lines));
      cursor = next.toString();
      if (cursor === "0") return true;
    }
  };
}

/**
 * Sends the input unparsed while it reads the replies. It cannot know how many to expect, so it
 * ends the input with an ECHO of random bytes.
 */
function pipeJob({ random }: CliContext, { input, output, error }: Streams, modes: Modes): Job {
  const silenceMsMax = msOf("--pipe-timeout", modes.pipeTimeout ?? "30");
  return async ({ current: connection }) => {
    const last = random.public(20);
    const counts = { errors: 0, replies: 0 };
    const send = async (): Promise<void> => {
      for await (const bytes of input) await connection.send(bytes);
      // The line break completes a last command that lacks one.
      await connection.send(Buffer.concat([Buffer.from("\r\n"), encodeRequest("ECHO", last)]));
      await write(output, "All data transferred. Waiting for the last reply...\n");
    };
    const receive = async (): Promise<true> => {
      for (;;) {
        const reply = await connection.receive();
        if (Buffer.isBuffer(reply) && reply.equals(last)) return true;
        counts.replies++;
        if (!(reply instanceof ReplyError)) continue;
        counts.errors++;
        await write(error, `${printable(reply.message)}\n`);
      }
    };
    const received = receive();
    /** @returns false if a whole period has passed without a reply. */
    const isComplete = async (): Promise<boolean> => {
      if (silenceMsMax === 0) return received;
      for (let before = -1; before < counts.replies;) {
        before = counts.replies;
        if (await withTimeout(keepAliveScheduler, silenceMsMax, received, () => false)) return true;
      }
      return false;
    };
    try {
      // A lost connection must end the command even while it waits for input.
      const sent = send();
      await Promise.race([sent, received.then(() => sent)]);
      if (await isComplete()) await write(output, "Last reply received from server.\n");
      else {
        counts.errors++;
        await write(error, `No replies for ${silenceMsMax / 1000} seconds: exiting.\n`);
      }
    } finally {
      input.destroy();
      await write(output, `errors: ${counts.errors}, replies: ${counts.replies}\n`);
    }
    return counts.errors === 0;
  };
}

/**
 * @returns the work of `--pipe` or `--scan`, or null without them.
 * @throws CONFIG_INVALID for options or a command that would be ignored.
 */
export function jobOf(
  context: CliContext,
  streams: Streams,
  modes: Modes,
  { command, isRaw }: { readonly command: readonly string[]; readonly isRaw: boolean },
): Job | null {
  const { pipe, scan } = modes;
  if (!scan && (modes.pattern ?? modes.count ?? modes.i) !== undefined)
    throw invalid("--pattern, --count and -i need --scan");
  if (!pipe && modes.pipeTimeout !== undefined) throw invalid("--pipe-timeout needs --pipe");
  if (!pipe && !scan) return null;
  if ((pipe && scan) || command.length > 0 || (modes.eval ?? modes.x) !== undefined)
    throw invalid("--pipe and --scan cannot be combined with a command, --eval, -x or each other");
  return pipe ? pipeJob(context, streams, modes) : scanJob(streams, modes, isRaw);
}

/**
 * The words of the command. With `--eval`, a comma separates the keys from the other arguments.
 * With `-x`, the input is the last argument.
 * @throws CONFIG_INVALID, CONFIG_UNREADABLE.
 */
export async function commandOf(
  context: CliContext,
  { input }: Streams,
  modes: Modes,
  command: readonly string[],
): Promise<Buffer[]> {
  let words: (string | Buffer)[] = [...command];
  if (modes.eval !== undefined) {
    const script = Buffer.from(readText(context, modes.eval, "--eval", "latin1"), "latin1");
    const keyCount = command.includes(",") ? command.indexOf(",") : command.length;
    words = ["EVAL", script, String(keyCount), ...command.toSpliced(keyCount, 1)];
  }
  if (modes.x) words.push(await buffer(input));
  return words.map((word) => (typeof word === "string" ? Buffer.from(word) : word));
}
