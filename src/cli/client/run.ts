/**
 * Runs `strongroom cli`: one command, the lines of the standard input, or a prompt.
 * @module
 */

import { once } from "node:events";
import { StrongroomError } from "../../base/errors.ts";
import { splitInline } from "../../resp/inline.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import type { Options } from "../admin/target.ts";
import type { CliContext, Streams } from "../context.ts";
import { formatReply, rawReply } from "./format.ts";
import { commandOf, type Job, jobOf, type Modes } from "./modes.ts";
import { askPassword, prompt } from "./prompt.ts";
import { Session, type SessionOptions, titleOf } from "./session.ts";
import { sessionOptionsOf } from "./target.ts";

const newline = Buffer.from("\n");
const aborted = "ERR the transaction was not run, because a watched key has changed";

function hasError(reply: Value): boolean {
  return reply instanceof ReplyError || (Array.isArray(reply) && reply.some(hasError));
}

/** Unlike `node:readline`, does not take a carriage return in a value for the end of a command. */
async function* linesOf(input: Streams["input"]): AsyncGenerator<Buffer> {
  let rest = "";
  for await (const text of input.setEncoding("latin1") as AsyncIterable<string>) {
    const lines = text.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() as string;
    for (const line of lines) yield Buffer.from(line, "latin1");
  }
  yield Buffer.from(rest, "latin1");
}

/** Each method returns false if a reply was an error, or contained one. */
class Runner {
  private readonly session: Session;
  private readonly streams: Streams;
  private readonly isRaw: boolean;

  constructor(session: Session, streams: Streams, isRaw: boolean) {
    this.session = session;
    this.streams = streams;
    this.isRaw = isRaw;
  }

  async command(words: readonly Buffer[]): Promise<boolean> {
    const title = titleOf(words);
    let isSuccess = true;
    for await (const reply of this.session.run(words)) {
      const isAborted = reply === null && title === "exec" && !this.streams.input.isTTY;
      isSuccess = await this.print(isAborted ? new ReplyError(aborted) : reply, title);
    }
    return isSuccess;
  }

  async line(line: Buffer): Promise<boolean> {
    // The rest of the line would be ignored after a zero byte.
    const split = line.includes(0) ? null : splitInline(line, 0, line.length);
    if (split === null)
      return this.print(new ReplyError("ERR unbalanced quotes or a zero byte; nothing was sent"));
    const words = split.starts.map((start, n) => split.buffer.subarray(start, split.ends[n]));
    return words.length === 0 || this.command(words);
  }

  /** Stops at the first error, because later commands may depend on that one. */
  async script(): Promise<boolean> {
    const { input, error } = this.streams;
    let number = 0;
    let isSuccess = true;
    try {
      for await (const line of linesOf(input)) {
        number++;
        isSuccess = false;
        isSuccess = await this.line(line);
        if (!isSuccess) break;
      }
    } finally {
      if (!isSuccess) error.write(`Stopped at line ${number}. No later line was sent.\n`);
    }
    if (!isSuccess || !this.session.isQueuing) return isSuccess;
    return this.print(new ReplyError("ERR the transaction was not run, because EXEC is missing"));
  }

  private async print(reply: Value, title = ""): Promise<boolean> {
    const isError = reply instanceof ReplyError;
    const stream = isError ? this.streams.error : this.streams.output;
    const text =
      this.isRaw && !isError
        ? Buffer.concat(rawReply(reply).flatMap((line) => [line, newline]))
        : `${formatReply(reply, title).join("\n")}\n`;
    if (!stream.write(text)) await once(stream, "drain");
    return !hasError(reply);
  }
}

/**
 * Connects, and asks for the password if one is needed.
 * @param mayLogInLater - True if the commands can begin with AUTH.
 */
async function logIn(session: Session, streams: Streams, mayLogInLater: boolean): Promise<void> {
  const [user, given] = session.login;
  const canAsk = streams.input.isTTY === true;
  if (!(canAsk && given === "") && ((await session.connect()) || mayLogInLater)) return;
  const password = canAsk ? await askPassword(streams) : null;
  if (password === null) throw new StrongroomError("CLIENT_PASSWORD_MISSING");
  session.login = user === undefined ? [password] : [user, password];
  await session.connect();
}

/** @returns false if the server has replied with an error, except at the prompt. */
export async function runClient(
  context: CliContext,
  streams: Streams,
  options: Options,
  command: readonly string[],
): Promise<boolean> {
  const isRaw = Boolean(options.raw ?? !streams.output.isTTY);
  const target = sessionOptionsOf(context, options);
  const job = jobOf(context, streams, options as Modes, { command, isRaw });
  const work = job ?? (await commandOf(context, streams, options as Modes, command));
  return runSession(target, streams, isRaw, work);
}

/**
 * @param work - A job, or the words of a command. Without words, the commands come from the input.
 * @returns the same as `runClient`.
 */
export async function runSession(
  target: SessionOptions,
  streams: Streams,
  isRaw: boolean,
  work: Job | readonly Buffer[],
): Promise<boolean> {
  const session = new Session(target);
  const runner = new Runner(session, streams, isRaw);
  const isScript = typeof work !== "function" && work.length === 0 && !streams.input.isTTY;
  try {
    await logIn(session, streams, isScript && target.database === "0");
    if (isScript) return await runner.script();
    if (typeof work === "function") return await work(session);
    if (work.length > 0) return await runner.command(work);
    await prompt(streams, session, (line) => runner.line(line));
    return true;
  } finally {
    session.close();
  }
}
