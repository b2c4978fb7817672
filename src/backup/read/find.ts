/**
 * Finds a command in a backup's log entries. The log contains the commands that clients sent, so it
 * does not show commands called by a script, or whether a command succeeded.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Point } from "../../formats/backup/content.ts";
import { CommandAccess } from "../../state/acl/access.ts";
import type { Args } from "../../state/commands/args.ts";
import { dropQueue } from "../../state/commands/queues/drop.ts";
import { purgeQueue } from "../../state/commands/queues/purge.ts";
import { commands } from "../../state/commands/table.ts";
import { CommandReader } from "./commands.ts";
import { historyAfter } from "./history.ts";
import type { Overview } from "./overview.ts";
import { checkSignal } from "./source.ts";

interface Search {
  /** The commands, by code. */
  readonly specs: ReadonlyMap<number, CommandAccess>;
  /** Null matches any. */
  readonly key: Buffer | null;
  /** Milliseconds since 1970. */
  readonly sinceMs: number;
  readonly untilMs: number;
}

export interface Finding extends Point {
  readonly command: string;
  readonly database: number;
}

/** The writes that destroy a whole queue, under the names of their SQS actions. */
const queueActions = [
  { ...purgeQueue.spec, name: "purgequeue" },
  { ...dropQueue.spec, name: "deletequeue" },
];

/**
 * @param name - `FLUSHALL`, `FUNCTION`, `FUNCTION FLUSH` or `PurgeQueue`; case-insensitive.
 * @throws CONFIG_INVALID if such a command never appears in the log.
 */
export function loggedCommands(name: string): Map<number, CommandAccess> {
  const wanted = name.trim().toLowerCase().replace(/\s+/, "|");
  const found = [...commands, ...queueActions]
    .flatMap((spec) => [spec, ...(spec.subcommands ?? [])])
    .filter((spec) => `${spec.name}|`.startsWith(`${wanted}|`))
    .flatMap((spec) => (spec.blocking === undefined ? [spec] : [spec, spec.blocking.spec]))
    .filter((spec) => spec.code !== 0);
  if (found.length === 0)
    throw new StrongroomError(
      "CONFIG_INVALID",
      "specify a Redis command that writes data, PurgeQueue or DeleteQueue",
    );
  return new Map(found.map((spec) => [spec.code, new CommandAccess(spec.name, true, spec)]));
}

function namesKey(access: CommandAccess, args: Args, key: Buffer): boolean {
  if (queueActions.some(({ name }) => name === access.name)) return args.bytes(0).equals(key);
  return access.findKeys(args).some(({ at }) => at < args.count && args.bytes(at).equals(key));
}

/** Calls `found` for each match, oldest first. @throws BACKUP_OBJECT_*, KEK_*, DESTINATION_*. */
export async function findCommands(
  { reader, head, base, periods }: Overview,
  { specs, key, sinceMs, untilMs }: Search,
  found: (finding: Finding) => void,
): Promise<void> {
  const { source, name } = reader;
  const bases = base?.bases ?? [];
  using entries = new CommandReader(source.primitives, head.header.database);
  for (const { from, to } of periods) {
    if (to.timeMs < sinceMs || from.timeMs > untilMs) continue;
    const own = bases.filter(({ index }) => index >= from.index && index <= to.index);
    const start = own.findLast(({ timeMs }) => timeMs < sinceMs) ?? own[0];
    for await (const entryBatch of historyAfter(reader, start, head.header.number)) {
      checkSignal(source);
      entries.enter(entryBatch);
      for (const { index, timeMs, entry } of entryBatch.entries) {
        if (timeMs > untilMs) return;
        if (timeMs < sinceMs || entryBatch.dropped.has(index)) continue;
        try {
          entries.read(entry, (code, database, args) => {
            const spec = specs.get(code);
            if (spec === undefined || (key !== null && !namesKey(spec, args, key))) return;
            found({ index, timeMs, database, command: spec.name.replace("|", " ").toUpperCase() });
          });
        } catch (error) {
          // No node could apply it either, so an operator must have skipped it.
          if (!(error instanceof StrongroomError)) throw error;
          source.warn(`entry ${index} cannot be searched: ${error.message}`);
        }
      }
      const part =
        (entryBatch.number - start.writerEpoch + 1) / (head.header.number - start.writerEpoch + 1);
      source.progress(`group ${name.group}: searching`, part);
    }
  }
}
