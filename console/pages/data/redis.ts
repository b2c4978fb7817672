/**
 * Runs Redis commands through the data service, as the session's user.
 * @module
 */
import * as proto from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { clientOf } from "../../api/client.ts";
import { problemOf } from "../../api/problem.ts";
import { type Bytes, escaped, fromArray, toArray } from "./bytes.ts";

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
}

/** A group of related commands. */
export interface Change {
  readonly commands: readonly Words[];
  /** A read command, and the reply that it must still return. */
  readonly expect?: readonly [Words, Bytes];
  /** The error shown to the user if the reply differs. */
  readonly otherwise?: string;
}

interface RunOptions {
  readonly group?: number;
  readonly stringBytesMax?: number;
  readonly confirmed?: boolean;
}

/** The longest string that the node returns in full. */
export const valueBytesMax = 2 ** 20;

export const isCut = ({ kind, text, length }: Reply): boolean =>
  kind === "string" && text.length < length;

function replyOf({ kind, text, items, length }: proto.Reply): Reply {
  return { kind, text: fromArray(text), items: items.map(replyOf), length };
}

const commandOf = (words: Words) => ({ words: words.map((word) => toArray(String(word))) });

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

export class Redis {
  readonly info: proto.GetDataInfoResponse;
  readonly database: number;

  constructor(info: Redis["info"], database: number) {
    this.info = info;
    this.database = database;
  }

  /** True if the user's rules allow all of these commands, such as "XGROUP CREATE". */
  permits(...names: string[]): boolean {
    return names.every((name) => this.info.commands.some((c) => c.permitted && c.name === name));
  }

  /** For a `Button` that runs these commands. Undefined if the user may run all of them. */
  lacks(...names: string[]): string | undefined {
    const denied = names.filter((name) => !this.permits(name));
    return denied.length === 0 ? undefined : `Requires the permission to run ${denied.join(", ")}`;
  }

  /** Runs independent commands. Errors are returned as replies. */
  async all(commands: readonly Words[], options: RunOptions = {}): Promise<Reply[]> {
    const replies: Reply[] = [];
    for (const part of inCalls(commands)) {
      const request = { database: this.database, commands: part.map(commandOf), ...options };
      replies.push(...(await dataService.runCommands(request, callOptions)).replies.map(replyOf));
    }
    return replies;
  }

  /** @throws the error reply. */
  async one(words: Words, options: RunOptions = {}): Promise<Reply> {
    return checked((await this.all([words], options))[0]);
  }

  /** Runs a change that the user has confirmed. @throws the error reply. */
  async change({ commands, expect, otherwise }: Change): Promise<Reply[]> {
    const request = {
      database: this.database,
      commands: commands.map(commandOf),
      atomic: commands.length > 1 || expect !== undefined,
      confirmed: true,
      ...(expect && { expect: { command: commandOf(expect[0]), reply: toArray(expect[1]) } }),
    };
    try {
      return (await dataService.runCommands(request, callOptions)).replies
        .map(replyOf)
        .map(checked);
    } catch (error) {
      const isOther = otherwise !== undefined && problemOf(error).code === "DATA_CHANGED";
      throw isOther ? new Error(otherwise) : error;
    }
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
