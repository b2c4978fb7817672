/**
 * FUNCTION RESTORE serialized-value [FLUSH | APPEND | REPLACE]
 *
 * Stores the libraries of a payload from FUNCTION DUMP: all of them, or none.
 * https://redis.io/docs/latest/commands/function-restore/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { type CommandContext, defineCommand } from "../../command.ts";
import { subcommandSyntax } from "../../container.ts";
import { footerBytes, isPayload } from "../../rdb/payload.ts";
import { RdbReader } from "../../rdb/strings.ts";
import { needsInterpreter } from "../define.ts";
import { innerOf } from "../evaluate.ts";
import { addLibraries, type LibraryPolicy, readLibrary } from "../libraries.ts";
import { libraryOpcode } from "./dump.ts";

const policies: readonly LibraryPolicy[] = ["append", "replace", "flush"];

interface Parsed {
  readonly payload: Buffer;
  readonly policy: LibraryPolicy;
}

/** The sources in a payload. @throws CommandError */
function sourcesOf({ keyspace }: CommandContext, payload: Buffer): Buffer[] {
  const { budget } = keyspace;
  budget.pay(payload.length / 2);
  if (!isPayload(payload, keyspace))
    throw new CommandError("ERR DUMP payload version or checksum are wrong");
  const content = payload.subarray(0, payload.length - footerBytes);
  const reader = new RdbReader(content, 0);
  const sources: Buffer[] = [];
  while (reader.at < content.length) {
    if (reader.take(1)?.[0] !== libraryOpcode)
      throw new CommandError("ERR given type is not a function");
    const { room } = reader;
    const source = reader.string();
    budget.pay(room - reader.room);
    if (source === null) throw new CommandError("ERR Failed loading library data");
    sources.push(source);
  }
  return sources;
}

export const restore = defineCommand<Parsed>({
  name: "function|restore",
  code: 0x0c09,
  arity: -3,
  flags: ["write", "denyoom", "noscript"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:all_succeeded"],
  group: "scripting",
  since: "7.0.0",
  summary: "Restores libraries from a FUNCTION DUMP payload",
  complexity: "O(bytes of the payload)",
  arguments: "serialized-value policy?{flush=|append=|replace=}",
  preload: { keys: needsInterpreter },
  parse(args) {
    if (args.count > 2) throw subcommandSyntax("function", "restore");
    const policy = args.count === 1 ? "append" : policies.find((name) => args.is(1, name));
    if (policy === undefined)
      throw new CommandError(
        "ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.",
      );
    return { payload: args.bytes(0), policy };
  },
  run(context, { payload, policy }, reply) {
    const { scripts } = innerOf(context);
    const added = sourcesOf(context, payload).map((source) =>
      readLibrary(context.keyspace, scripts, source),
    );
    addLibraries(context.keyspace, scripts, added, policy);
    reply.ok();
  },
});
