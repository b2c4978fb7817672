/**
 * A client of an in-memory node for search tests. Like a connection, it repeats a command that had
 * to wait. Unlike `call`, it also reads from followers, and can act as an ACL user.
 * @module
 */
import type { TestNode } from "../../../node/testing/harness.ts";
import { splitInline } from "../../../resp/inline.ts";
import type { Reply } from "../../../resp/reply.ts";
import { ReplyError, type Value, ValueReply } from "../../../resp/values.ts";
import { Args } from "../../../state/commands/args.ts";
import { type CommandSpec, isWrite } from "../../../state/commands/command.ts";
import { commandNamed, withoutContainer } from "../../../state/commands/table.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import type { LoginMethod } from "../../api/client-api.ts";
import { DiskWait } from "../../api/disk-wait.ts";

export type Word = string | number | Buffer;
/** A RESP2 reply. Strings have one character per byte, and an error starts with "-". */
export type Plain = string | number | null | Plain[];

function plain(value: Value): Plain {
  if (value instanceof ReplyError) return `-${value.message}`;
  if (Buffer.isBuffer(value)) return value.toString("latin1");
  return Array.isArray(value) ? value.map(plain) : (value as Plain);
}

/** Splits a line as redis-cli does. Text is encoded as UTF-8. */
function wordsOf(line: string): Buffer[] {
  const source = Buffer.from(line);
  const split = splitInline(source, 0, source.length);
  if (split === null) throw new Error(`unbalanced quotes: ${line}`);
  return split.starts.map((start, n) => split.buffer.subarray(start, split.ends[n]));
}

/** Converts a flat list of names and values. */
export function fieldsOf(pairs: Plain): Record<string, Plain> {
  const list = pairs as Plain[];
  return Object.fromEntries(list.flatMap((name, n) => (n % 2 === 0 ? [[name, list[n + 1]]] : [])));
}

export const float32 = (...numbers: number[]): Buffer =>
  Buffer.from(new Float32Array(numbers).buffer);

export class SearchClient {
  node: TestNode;
  login: LoginMethod = {};
  private readonly user: string | null;
  private readonly db: number;

  constructor(node: TestNode, user: string | null = null, db = 0) {
    this.node = node;
    this.user = user;
    this.db = db;
  }

  /** Runs a command, and resolves when `reply` has the answer. */
  request(reply: Reply, [name, ...words]: readonly Buffer[]): Promise<void> {
    const { engine } = this.node.node;
    const { user, db } = this;
    const args = Args.from(words);
    const spec = withoutContainer(commandNamed(String(name)) as CommandSpec, args);
    return new Promise((resolve, reject) => {
      const completed = (): void => resolve();
      const state = { reply, userName: user ?? "default", closed: false, hasDeferredReads: true };
      const client = {
        ...state,
        session: { ...this.login, noTouch: false },
        completed,
        readReady() {},
      };
      const attempt = (): void => {
        try {
          if (isWrite(spec)) engine.write(client, spec, db, args, user, wait);
          else if (engine.read(spec, db, args, reply, client, user, wait) === "answered") resolve();
        } catch (error) {
          if (!(error instanceof CommandError)) reject(error);
          reply.error((error as Error).message);
          resolve();
        }
      };
      const wait = new DiskWait(attempt);
      attempt();
    });
  }

  /** @param more - Further arguments, which are not split. */
  async send(line: string, ...more: Word[]): Promise<Plain> {
    const reply = new ValueReply(false);
    const rest = more.map((word) => (Buffer.isBuffer(word) ? word : Buffer.from(String(word))));
    await this.request(reply, [...wordsOf(line), ...rest]);
    return plain(reply.take());
  }

  /** Sends commands concurrently, in order. @throws if one fails. */
  async setUp(...lines: (string | Word[])[]): Promise<void> {
    const sent = lines.map((line) =>
      Array.isArray(line) ? this.send("", ...line) : this.send(line),
    );
    const error = (await Promise.all(sent)).find((reply) => String(reply).startsWith("-"));
    if (error !== undefined) throw new Error(String(error));
  }

  /** The sorted keys that match a query in dialect 2, or the error. */
  async keys(index: string, query: string, ...more: Word[]): Promise<Plain> {
    const options = ["NOCONTENT", "LIMIT", 0, 100_000, "DIALECT", 2];
    const reply = await this.send("FT.SEARCH", index, query, ...options, ...more);
    return Array.isArray(reply) ? reply.slice(1).sort() : reply;
  }

  async info(index: string): Promise<Record<string, Plain>> {
    return fieldsOf(await this.send("FT.INFO", index));
  }
}
