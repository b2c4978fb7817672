/**
 * SLOWLOG GET [count], LEN, RESET. Commands slower than `slowlog-log-slower-than`, newest first.
 * @module
 */

import { CommandError } from "../../../../state/keyspace/errors.ts";
import type { Call } from "../../context.ts";
import { actsAsOne, changeAll, defineGroupCall, withReports } from "../../group-calls.ts";
import type { SlowEntry } from "../../statistics.ts";
import { always, bulkLatin1, command, container } from "../define.ts";

const countError = "ERR count should be greater than or equal to -1";
const flags = ["admin", ...always];

/** Bounds the message between two nodes, because an entry can have 8 KiB. */
const groupEntriesMax = 4096;

export const slowLogCall = defineGroupCall("slowlog", ({ slowLog }, count: number) => ({
  length: slowLog.length,
  entries: slowLog.slice(0, count),
}));

export const slowLogResetCall = defineGroupCall("slowlog-reset", ({ slowLog }, _: null) => {
  slowLog.length = 0;
});

function lengthMaxOf({ server }: Call): number {
  if (!actsAsOne(server)) return server.slowLog.length;
  return Math.min(Number(server.settings.get("slowlog-max-len")), groupEntriesMax);
}

function writeEntry(call: Call, entry: SlowEntry): void {
  const { reply } = call;
  reply.array(6);
  reply.integer(entry.id);
  reply.integer(entry.unixSeconds);
  reply.integer(entry.usec);
  reply.array(entry.args.length);
  for (const arg of entry.args) bulkLatin1(call, arg);
  bulkLatin1(call, entry.address);
  bulkLatin1(call, entry.name);
}

const get = command({
  name: "get",
  tips: ["request_policy:all_nodes", "nondeterministic_output"],
  arity: -2,
  flags,
  since: "2.2.12",
  summary: "Shows slow commands, newest first",
  complexity: "O(entries of the reply)",
  arguments: "count:integer?",
  run: (call) => {
    const { args, reply } = call;
    let count = args.count === 0 ? 10 : args.long(0, countError);
    if (count < -1) throw new CommandError(countError);
    if (args.count > 1) throw new CommandError("ERR syntax error");
    if (count === -1 || count > lengthMaxOf(call)) count = lengthMaxOf(call);
    return withReports(call, slowLogCall, count, (logs) => {
      const all = logs.flatMap(({ entries }) => entries);
      const newest = all.sort((one, other) => other.id - one.id).slice(0, count);
      reply.array(newest.length);
      for (const entry of newest) writeEntry(call, entry);
    });
  },
});

const len = command({
  name: "len",
  tips: ["request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"],
  arity: 2,
  flags,
  since: "2.2.12",
  summary: "Counts the recorded slow commands",
  run: (call) =>
    withReports(call, slowLogCall, 0, (logs) => {
      const total = logs.reduce((sum, { length }) => sum + length, 0);
      call.reply.integer(Math.min(total, lengthMaxOf(call)));
    }),
});

const reset = command({
  name: "reset",
  tips: ["request_policy:all_nodes", "response_policy:all_succeeded"],
  arity: 2,
  flags,
  since: "2.2.12",
  summary: "Clears the recorded slow commands",
  run: (call) => changeAll(call, slowLogResetCall),
});

export const slowlog = container({
  name: "slowlog",
  arity: -2,
  since: "2.2.12",
  helpSince: "6.2.0",
  summary: "Shows and clears the record of slow commands",
  subcommands: [get, len, reset],
});
