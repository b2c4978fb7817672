/**
 * MEMORY USAGE key [SAMPLES count], STATS, DOCTOR, PURGE, MALLOC-STATS. USAGE is a data read, so it
 * keeps its order behind pending writes.
 * @module
 */

import { memoryUsage } from "../../../../state/commands/keys/memory-usage.ts";
import type { Call } from "../../context.ts";
import { command, container, ok } from "../define.ts";
import { type Figure, memoryStats } from "./info/memory.ts";

const since = "4.0.0";
const reporting = [
  "nondeterministic_output",
  "request_policy:all_shards",
  "response_policy:special",
];

const usage = command({
  name: "usage",
  keySpecs: [{ flags: "RO" }],
  arity: -3,
  flags: ["readonly"],
  keys: { first: 2, last: 2, step: 1 },
  since,
  summary: "Shows how many bytes a key takes when it is in memory",
  arguments: "key@0 count:integer=SAMPLES?",
  run: ({ server, client, args, reply }: Call) => {
    server.engine.read(memoryUsage, client.session.db, args, reply);
  },
});

function writeFigure({ reply }: Call, [name, value]: Figure): void {
  reply.bulkText(name);
  if (Number.isInteger(value)) reply.integer(value);
  else reply.double(value);
}

const stats = command({
  name: "stats",
  tips: reporting,
  arity: 2,
  flags: [],
  since,
  summary: "Shows this node's memory statistics",
  run: (call) => {
    const stats = memoryStats(call.server);
    call.reply.map(stats.length);
    for (const figure of stats) writeFigure(call, figure);
  },
});

const doctor = command({
  name: "doctor",
  tips: reporting,
  arity: 2,
  flags: [],
  since,
  summary: "Reports how full the cache is",
  run: ({ server, reply }) => {
    const { resident } = server.engine.status();
    const percent = Math.round((100 * resident.bytes) / Math.max(resident.limit, 1));
    reply.verbatim(
      "txt",
      `The resident set is using ${percent} % of its limit, and there are no known problems.\n`,
    );
  },
});

const purge = command({
  name: "purge",
  tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
  arity: 2,
  flags: [],
  since,
  summary: "Replies OK and has no effect",
  run: ok,
});

const mallocStats = command({
  name: "malloc-stats",
  arity: 2,
  flags: [],
  tips: reporting,
  since,
  summary: "Replies that allocator statistics are not available",
  run: ({ reply }) => reply.bulkText("Stats not supported for the current allocator"),
});

export const memory = container({
  name: "memory",
  arity: -2,
  since,
  summary: "Reports on this node's memory use",
  subcommands: [doctor, mallocStats, purge, stats, usage],
});
