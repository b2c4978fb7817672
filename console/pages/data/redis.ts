/**
 * Runs Redis commands through the data service, as the session's user. Two hazards are handled here
 * for all pages. The node cuts long replies, so a caller gets a whole reply or an error, unless it
 * asks for a preview. Other clients change the data too, so every change states what it expects.
 * @module
 */
import type { MessageInitShape } from "@bufbuild/protobuf";
import * as proto from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { clientOf } from "../../api/client.ts";
import { problemOf } from "../../api/problem.ts";
import { type Bytes, escaped, fromArray, shortened, toArray } from "./bytes.ts";

export const dataService = clientOf(proto.DataService);

/** The node responds within 16 s, even while it is waiting for a leader. */
const callOptions = { timeoutMs: 30_000 };
const callCommandsMax = 1000;

export type Words = readonly (Bytes | number)[];

/** See `Reply` in data.proto. */
export interface Reply {
  readonly kind: string;
  readonly text: Bytes;
  readonly items: readonly Reply[];
  readonly length: number;
  readonly digest?: Uint8Array;
}

/** What the user saw: a read, and the reply that it must still have. */
export interface Expectation {
  readonly read: Words;
  /** Text stands for a string, a status or an integer. See also `unchecked` and `arrayOf`. */
  readonly reply: Reply | Bytes;
  /** The error to show instead of DATA_CHANGED. */
  readonly otherwise?: string;
}

/** A group of related commands. The node runs them only if all expectations hold. */
export interface Change {
  readonly commands: readonly Words[];
  /** May be empty only if the commands themselves fail in every state that the user did not see. */
  readonly expect: readonly Expectation[];
}

interface RunOptions {
  readonly group?: number;
  /** Accepts replies that are cut. Strings are cut to this length, or less if there are many. */
  readonly previewBytes?: number;
  readonly confirmed?: boolean;
  readonly dryRun?: boolean;
}

/** The longest string that the node returns in full. */
export const valueBytesMax = 2 ** 20;

export const isCut = ({ kind, text, length }: Reply): boolean =>
  kind === "string" && text.length < length;

/** True if an array lacks items, or a string has been cut to less than `bytes`. */
function isShort({ kind, text, items, length }: Reply, bytes = Infinity): boolean {
  if (kind !== "array") return text.length < Math.min(length, bytes);
  return items.length < length || items.some((item) => isShort(item, bytes));
}

/** The beginning of a string for display. It ends with an ellipsis unless it is the whole. */
export const excerpt = (reply: Reply, bytesMax: number): string =>
  shortened(reply.text, isCut(reply) ? Math.min(bytesMax, reply.text.length - 1) : bytesMax);

/** In an expected array, an item that may have any value. */
export const unchecked: Reply = { kind: "", text: "", items: [], length: 0 };
export const nil: Reply = { ...unchecked, kind: "nil" };
export const arrayOf = (...items: Reply[]): Reply => {
  return { kind: "array", text: "", items, length: items.length };
};

/** Expects an array of this length with this item at `index`, whatever its other items are. */
export const arrayWith = (length: number, index: number, item: Reply): Reply => {
  return { ...arrayOf(...Array<Reply>(index).fill(unchecked), item), length };
};

/** Expects an array of names and values in which these names keep their values. */
export function onlyFields(reply: Reply, ...names: Bytes[]): Reply {
  const isChecked = (n: number) => names.includes(reply.items[n - (n % 2)].text);
  return { ...reply, items: reply.items.map((item, n) => (isChecked(n) ? item : unchecked)) };
}

export const hasType = (key: Bytes, type: string): Expectation => ({
  read: ["TYPE", key],
  reply: type,
  otherwise: "The key no longer exists, or another client has replaced it",
});

const tooLongText = "ERR the reply is too long";
const tooLong: Reply = { ...unchecked, kind: "error", text: `${tooLongText} for the console` };

function replyOf({ kind, text, items, length, digest }: proto.Reply): Reply {
  return { kind, text: fromArray(text), items: items.map(replyOf), length, digest };
}

type WireReply = MessageInitShape<typeof proto.ReplySchema>;

function wireOf({ text, items, ...rest }: Reply): WireReply {
  return { ...rest, text: toArray(rest.digest?.length ? "" : text), items: items.map(wireOf) };
}

const commandOf = (words: Words) => ({ words: words.map((word) => toArray(String(word))) });

export const wireExpectation = ({ read, reply }: Expectation) => ({
  command: commandOf(read),
  ...(typeof reply === "string" ? { reply: toArray(reply) } : { seen: wireOf(reply) }),
});

/** Splits commands into lists that fit into one call. */
function* inCalls(commands: readonly Words[]): Generator<Words[]> {
  let part: Words[] = [];
  let bytes = 0;
  for (const words of commands) {
    part.push(words);
    for (const word of words) bytes += String(word).length;
    if (part.length < callCommandsMax && bytes < valueBytesMax) continue;
    yield part;
    part = [];
    bytes = 0;
  }
  if (part.length > 0) yield part;
}

/** @throws the error reply. */
export function checked(reply: Reply): Reply {
  if (reply.kind === "error") throw new Error(escaped(reply.text));
  return reply;
}

/** The commands of buttons that concern one key, with what follows the key in a dry run. */
const keyCommands: readonly (readonly [name: string, ...rest: string[]])[] = [
  ...`DEL DUMP EXPIRE GET HDEL HSET HSETEX JSON.ARRAPPEND JSON.DEL JSON.SET LREM LSET RENAME RESTORE
    RPUSH SADD SET SETRANGE SREM XACK XADD XDEL ZADD ZREM`
    .split(/\s+/)
    .map((name) => [name] as const),
  ["XGROUP CREATE", "group", "0"],
  ["XGROUP SETID", "group", "0"],
  ["XGROUP DELCONSUMER", "group", "consumer"],
  ["XGROUP DESTROY", "group"],
];

export class Redis {
  readonly info: proto.GetDataInfoResponse;
  readonly database: number;
  private readonly denied: readonly string[];

  constructor(info: Redis["info"], database: number, denied: readonly string[] = []) {
    this.info = info;
    this.database = database;
    this.denied = denied;
  }

  /** A client whose `permits` and `lacks` also apply the user's rules for this key. */
  async forKey(key: Bytes): Promise<Redis> {
    if (this.info.unrestricted) return this;
    const commands = keyCommands.map(([name, ...rest]) => [...name.split(" "), key, ...rest]);
    const verdicts = await this.all(commands, { dryRun: true, confirmed: true });
    const denied = keyCommands.filter((_, n) => verdicts[n].text.startsWith("NOPERM"));
    return new Redis(
      this.info,
      this.database,
      denied.map(([name]) => name),
    );
  }

  /** True if the user's rules allow all of these commands, such as "XGROUP CREATE". */
  permits(...names: string[]): boolean {
    if (names.some((name) => this.denied.includes(name))) return false;
    return names.every((name) => this.info.commands.some((c) => c.permitted && c.name === name));
  }

  /** For a `Button` that runs these commands. Undefined if the user may run all of them. */
  lacks(...names: string[]): string | undefined {
    const denied = names.filter((name) => !this.permits(name));
    return denied.length === 0 ? undefined : `Requires the permission to run ${denied.join(", ")}`;
  }

  /**
   * Runs independent commands. Errors are returned as replies. The replies of a call share a size
   * limit, so a command that only reads is repeated alone if its reply was cut.
   */
  async all(commands: readonly Words[], options: RunOptions = {}): Promise<Reply[]> {
    const { previewBytes: stringBytesMax = 0, ...rest } = options;
    const replies: Reply[] = [];
    for (const part of inCalls(commands)) {
      const request = { database: this.database, commands: part.map(commandOf), stringBytesMax };
      const response = await dataService.runCommands({ ...request, ...rest }, callOptions);
      for (const [n, reply] of response.replies.map(replyOf).entries()) {
        if (stringBytesMax > 0 || !isShort(reply)) replies.push(reply);
        else if (part.length === 1 || !this.onlyReads(part[n])) replies.push(tooLong);
        else replies.push(...(await this.all([part[n]], options)));
      }
    }
    return replies;
  }

  private onlyReads([name]: Words): boolean {
    return this.info.commands.some((one) => one.name === name && !one.changes);
  }

  /** @throws the error reply. */
  async one(words: Words, options: RunOptions = {}): Promise<Reply> {
    return checked((await this.all([words], options))[0]);
  }

  /**
   * Reads a page of SCAN or a similar command, with a smaller count until it fits into a response.
   * Only strings longer than `previewBytes` are cut. @throws the error reply.
   */
  async page(
    wordsFor: (count: number) => Words,
    count: number,
    options: RunOptions & { readonly previewBytes: number },
  ): Promise<Reply> {
    const [reply] = await this.all([wordsFor(count)], options);
    const isRefused = reply.kind === "error" && reply.text.startsWith(tooLongText);
    if (!isRefused && !isShort(checked(reply), options.previewBytes)) return reply;
    if (count === 1) throw new Error(tooLong.text);
    return this.page(wordsFor, Math.ceil(count / 4), options);
  }

  /** Runs a change that the user has confirmed. @throws the error reply, or DATA_CHANGED. */
  async change({ commands, expect }: Change): Promise<Reply[]> {
    const [first, ...alsoExpect] = expect.map(wireExpectation);
    const request = {
      database: this.database,
      commands: commands.map(commandOf),
      atomic: commands.length > 1 || expect.length > 0,
      confirmed: true,
      ...(first && { expect: first, alsoExpect }),
    };
    try {
      const { replies } = await dataService.runCommands(request, callOptions);
      return replies.map(replyOf).map(checked);
    } catch (error) {
      if (problemOf(error).code !== "DATA_CHANGED") throw error;
      const reason = await this.reasonFor(expect);
      throw reason === undefined ? error : new Error(reason);
    }
  }

  /** The `otherwise` of the first expectation that does not hold now. */
  private async reasonFor(expect: readonly Expectation[]): Promise<string | undefined> {
    if (expect.length === 1) return expect[0].otherwise;
    const now = await this.all(
      expect.map(({ read }) => read),
      { previewBytes: 64 },
    );
    const differs = ({ reply }: Expectation, n: number) =>
      typeof reply === "string" ? reply !== now[n].text : reply.kind !== now[n].kind;
    return expect.find(differs)?.otherwise;
  }
}

/** Converts a reply of alternating names and values into a map. */
export function fieldsOf({ items }: Reply): Map<Bytes, Reply> {
  return new Map(pairsOf(items).map(([name, value]) => [name.text, value]));
}

/** Ignores an unpaired last item, as in a truncated array. */
export function pairsOf(items: readonly Reply[]): [Reply, Reply][] {
  return items.flatMap((item, n) => (n % 2 === 1 ? [[items[n - 1], item] as [Reply, Reply]] : []));
}
