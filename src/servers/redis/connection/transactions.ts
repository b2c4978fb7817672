/**
 * Queues the commands of MULTI. EXEC passes the data commands to the engine. Server commands run
 * between them, in the order of the queue.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";
import type { ClientConnection, ServerContext, TableEntry, Transaction } from "../context.ts";
import { mayReplicate } from "./command-checks.ts";
import { permissionError } from "./permissions.ts";

/** Maximum size of the arguments of one transaction. */
const transactionBytesMax = 512 * 1024 * 1024;
/** Memory of a queued command beside its arguments. */
const overheadBytes = 200;

type Runner = ServerContext & {
  countError(entry: TableEntry, text: string): void;
  run(client: ClientConnection, entry: TableEntry, args: Args, reply: never): unknown;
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
  if (bytes > transactionBytesMax) return "ERR Transaction is larger than this server takes";
  transaction.bytes = bytes;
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
      // An earlier command may have closed the connection. It must not subscribe any more.
      if (!server.clients.has(client.id)) return;
      entry.stats.calls++;
      const denied = permissionError(server, client, entry, args, "exec");
      const refused = denied ?? entry.server?.refusedInExec;
      if (refused !== undefined) {
        server.countError(entry, refused);
        reply.error(refused);
        return;
      }
      server.run(client, entry, args, reply as never);
    },
  });
  return null;
}

/** Commands queued after a SELECT belong to the selected database. */
function noteSelect(server: ServerContext, transaction: Transaction, args: Args): void {
  const text = args.text(0);
  const db = /^\d{1,4}$/.test(text) ? Number(text) : -1;
  if (db >= 0 && db < server.engine.databaseCount) transaction.db = db;
}
