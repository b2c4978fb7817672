/**
 * The log of slow commands (redis.io, SLOWLOG), truncated as in Redis. It contains arguments, which
 * are user data, and is kept in memory only.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";
import type { ClientConnection } from "../client-connection.ts";
import type { ServerContext, TableEntry } from "../context.ts";
import { nameWords } from "./name-words.ts";
import { isSecret, redacted } from "./redaction.ts";

const argumentsMax = 32;
const textMax = 128;

interface Slow {
  readonly id: number;
  readonly client: ClientConnection;
  readonly entry: TableEntry;
  readonly args: Args;
  readonly usec: number;
}

function cut(args: Args, i: number): string {
  const over = args.length(i) - textMax;
  const text = args.beginning(i, textMax);
  return over > 0 ? `${text}... (${over} more bytes)` : text;
}

/** The text of argument i, redacted if it is a secret. */
function shownText({ entry, args }: Slow, i: number): string {
  return isSecret(entry.name, args, i) ? redacted : cut(args, i);
}

function wordsOf(slow: Slow): string[] {
  const names = nameWords(slow.entry.name, slow.args);
  const total = names.length + slow.args.count;
  const shown = total > argumentsMax ? argumentsMax - 1 : total;
  const words = [...names];
  for (let i = 0; words.length < shown; i++) words.push(shownText(slow, i));
  if (shown < total) words.push(`... (${total - shown} more arguments)`);
  return words;
}

export function noteSlow(server: ServerContext, slow: Slow): void {
  if (slow.entry.flags.has("skip_slowlog")) return;
  const lengthMax = Number(server.settings.get("slowlog-max-len"));
  const { stats } = server;
  stats.slowCommands++;
  stats.slowMs += slow.usec / 1000;
  stats.slowMsMax = Math.max(stats.slowMsMax, slow.usec / 1000);
  server.slowLog.unshift({
    id: slow.id,
    unixSeconds: Math.floor(server.nowMs / 1000),
    usec: slow.usec,
    args: wordsOf(slow),
    address: slow.client.address,
    name: slow.client.session.name,
  });
  if (server.slowLog.length > lengthMax) server.slowLog.length = lengthMax;
}
