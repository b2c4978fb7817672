/**
 * Queues the commands of MULTI. EXEC passes the data commands to the engine. Server commands run
 * between them, in the order of the queue.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";
import { OverBudget } from "../../../state/keyspace/budget.ts";
import type { ClientConnection, ServerContext, TableEntry, Transaction } from "../context.ts";
import { mayReplicate } from "./command-checks.ts";
import { copyBytesOf } from "./memory.ts";
import { permissionError } from "./permissions.ts";

/** Maximum size of the arguments of one transaction. */
const transactionBytesMax = 512 * 1024 * 1024;
/** On a small node, a log entry holds about this fraction of the per-request memory limit. */
const entryShare = 0.6;
/** The overhead that each queued command adds to the size of its arguments. */
const overheadBytes = 200;
/** After this time, a transaction's remaining server commands are refused. */
const localMsMax = 5000;

type Runner = ServerContext & {
  countError(entry: TableEntry, text: string): void;
  run(
    client: ClientConnection,
    entry: TableEntry,
    args: Args,
    reply: never,
    isQueued: true,
  ): unknown;
};

/** @param args - The transaction takes ownership. @returns null, or the error text. */
export function queueCommand(
  server: ServerContext & Pick<Runner, "run" | "countError">,
  client: ClientConnection,
  transaction: Transaction,
  entry: TableEntry,
  args: Args,
): string | null {
  const bytes = transaction.bytes + args.buffer.length + overheadBytes;
  const memoryBytes = transaction.memoryBytes + copyBytesOf(args);
  const { temporaryMax } = server.engine.memoryLimits;
  const bytesMax = Math.min(transactionBytesMax, temporaryMax * entryShare);
  if (bytes > bytesMax || memoryBytes > temporaryMax)
    return "ERR Transaction is larger than this server takes";
  transaction.bytes = bytes;
  transaction.memoryBytes = memoryBytes;
  if (mayReplicate(entry)) transaction.replicates = true;
  const { spec } = entry;
  if (spec !== null) {
    entry.stats.calls++;
    if (entry.isWrite) transaction.writes = true;
    transaction.commands.push({ spec, db: transaction.db, args, local: null });
    return null;
  }
  if (entry.server?.answersLater?.(args, server))
    return "ERR Command not allowed inside a transaction";
  transaction.local = true;
  if (entry.name === "select") noteSelect(server, transaction, args);
  transaction.commands.push({
    spec: null,
    db: transaction.db,
    args,
    local: (reply) => {
      // An earlier command may have closed the connection, which must then not subscribe.
      if (!server.clients.has(client.id)) return;
      entry.stats.calls++;
      const denied = permissionError(server, client, entry, args, "exec");
      const { localMs = 0 } = transaction;
      const late = localMs > localMsMax ? new OverBudget("REQUEST_TOO_LONG").message : undefined;
      const refused = denied ?? entry.server?.refusedInExec ?? (isCheap(entry) ? undefined : late);
      if (refused !== undefined) {
        server.countError(entry, refused);
        reply.error(refused);
        return;
      }
      const { clock } = server.host;
      const begin = clock.monotonicMs();
      server.run(client, entry, args, reply as never, true);
      transaction.localMs = localMs + clock.monotonicMs() - begin;
    },
  });
  return null;
}

/** True for commands such as SELECT and PUBLISH, which are tied to the surrounding writes. */
const isCheap = ({ flags }: TableEntry): boolean => flags.has("fast");

/** Commands queued after a SELECT run in the newly selected database. */
function noteSelect(server: ServerContext, transaction: Transaction, args: Args): void {
  const text = args.text(0);
  const db = /^\d{1,4}$/.test(text) ? Number(text) : -1;
  if (db >= 0 && db < server.engine.databaseCount) transaction.db = db;
}
