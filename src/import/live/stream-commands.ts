/**
 * Redis replicates XADD and XTRIM in forms that only a replica accepts: an exact threshold combined
 * with the LIMIT option, and an explicit entry id combined with IDMP.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { messageOf } from "../../state/commands/streams/producing.ts";
import type { Budget } from "../../state/keyspace/budget.ts";

interface StreamOptions {
  /** MAXLEN or MINID, an optional operator, and the threshold. Empty if nothing is trimmed. */
  trim: Word[];
  /** KEEPREF, DELREF or ACKED, if given. */
  rule: Word[];
  /** The arguments of IDMP or IDMPAUTO. */
  message: Word[];
  /** The words of the command up to the id, without LIMIT and the message. */
  readonly kept: Word[];
  /** The position of the id in XADD. */
  end: number;
}

const lengths: ReadonlyMap<string, number> = new Map(
  Object.entries({
    nomkstream: 1,
    keepref: 1,
    delref: 1,
    acked: 1,
    maxlen: 2,
    minid: 2,
    limit: 2,
    idmpauto: 2,
    idmp: 3,
  }),
);

/** The options of XADD and XTRIM may appear in any order. */
export function optionsOf(words: readonly Word[]): StreamOptions {
  const found: StreamOptions = { trim: [], rule: [], message: [], kept: words.slice(0, 2), end: 2 };
  for (;;) {
    const name = String(words[found.end]).toLowerCase();
    const isTrim = name === "maxlen" || name === "minid";
    const hasOperator = isTrim && /^[=~]$/.test(String(words[found.end + 1]));
    const length = (lengths.get(name) ?? 0) + Number(hasOperator);
    if (length === 0) return found;
    const option = words.slice(found.end, found.end + length);
    found.end += length;
    if (name.startsWith("idmp")) found.message = option.slice(1);
    else if (name !== "limit") found.kept.push(...option);
    if (isTrim) found.trim = option;
    else if (length === 1 && name !== "nomkstream") found.rule = option;
  }
}

const unlimited = { pay() {} } as unknown as Budget;

/** Equivalent commands that a client is allowed to send. */
export function forClients(words: readonly Buffer[]): Word[][] {
  const { trim, rule, message, kept, end } = optionsOf(words);
  if (message.length === 0) return [[...kept, ...words.slice(end)]];
  const key = words[1];
  const id = words[end];
  const fields = words.slice(end + 1);
  // A duplicate message did not add an entry.
  if (id === undefined || String(id) === "*") return [];
  const [producer, given = null] = message as Buffer[];
  const { name } = messageOf(unlimited, { producer, name: given }, fields);
  return [
    ["XADD", key, id, ...fields],
    ["XIDMPRECORD", key, producer, name, id],
    ...(trim.length === 0 ? [] : [["XTRIM", key, ...trim, ...rule]]),
  ];
}
