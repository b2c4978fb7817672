/**
 * Finds a transaction that has been received from MULTI to EXEC, so that it can be submitted
 * without queueing its commands one by one. Hazard: this must not be a way around a check. So it
 * accepts only data commands that would all be queued without an error, and changes nothing.
 * @module
 */

import type { QueuedCommand } from "../../../replica/api/client-api.ts";
import { RespParser } from "../../../resp/parser.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { arityFits } from "../../../state/commands/errors.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { TableEntry } from "../context.ts";
import type { Session } from "../session.ts";
import { notes } from "../tracking.ts";
import { isPlainData } from "./command-checks.ts";

/** A longer transaction is queued command by command. */
const commandsMax = 128;
const bytesMax = 64 * 1024;
/** So is one with a longer command, because the arrays of offsets are kept. */
const wordsMax = 256;
const noBytes = Buffer.alloc(0);

interface FoundCommand extends QueuedCommand {
  spec: CommandSpec | null;
  db: number;
  user: string | null;
  isNoted: boolean;
}

/** Its results point into the received bytes, and are valid until `release`. */
export class WholeTransaction {
  /** The commands between MULTI and EXEC. */
  commands: readonly QueuedCommand[] = [];
  /** True if one of them writes. */
  writes = false;
  /** Parses ahead of the connection's parser. */
  private readonly parser = new RespParser();
  private readonly found: FoundCommand[] = [];
  /** The first commands of `found`, by their number. */
  private readonly lists: FoundCommand[][] = [];
  /** The number of commands that have been parsed, including EXEC. */
  private count = 0;

  /** The position in the received bytes after EXEC. */
  get end(): number {
    return this.parser.aheadAt;
  }

  get execArgs(): Args {
    return this.found[this.commands.length].args;
  }

  /**
   * Looks at the commands after MULTI. `release` must follow.
   * @returns the entry of EXEC; null if the transaction is incomplete, or needs more checks.
   */
  find(server: ConnectionServer, session: Session, received: RespParser): TableEntry | null {
    const { ahead, aheadAt, aheadEnd } = received;
    const { user, db } = session;
    this.writes = false;
    this.parser.feed(ahead, aheadAt, Math.min(aheadEnd, aheadAt + bytesMax));
    while (this.count <= commandsMax) {
      const command = this.parseNext(ahead);
      if (command === null) return null;
      const { args } = command;
      const entry = server.table.find(ahead, args.starts[0], args.ends[0]);
      if (entry === null || !arityFits(entry.arity, args.count)) return null;
      if (!isPermitted(session, entry, args)) return null;
      if (entry.name === "exec") {
        this.commands = this.lists[this.count - 1] ??= this.found.slice(0, this.count - 1);
        return entry;
      }
      if (!isPlainData(entry) || mayWait(server, entry.spec as CommandSpec)) return null;
      this.writes ||= entry.isWrite;
      command.spec = entry.spec;
      command.db = db;
      command.user = user.unrestricted ? null : user.name;
      command.isNoted = notes(session, entry);
    }
    return null;
  }

  /** @returns null unless the next command is complete, and lies in `ahead`. */
  private parseNext(ahead: Buffer): FoundCommand | null {
    const { parser } = this;
    this.found[this.count] ??= newCommand();
    const command = this.found[this.count++];
    const { args } = command;
    if (!parser.next() || parser.buffer !== ahead || parser.argc > wordsMax) return null;
    // The command takes the offsets, and the parser gets its former arrays for the next one.
    [args.starts, parser.starts] = [parser.starts, args.starts];
    [args.ends, parser.ends] = [parser.ends, args.ends];
    args.buffer = ahead;
    args.count = parser.argc - 1;
    return command;
  }

  release(): void {
    while (this.count > 0) {
      const { args } = this.found[--this.count];
      args.buffer = noBytes;
      args.views?.release();
    }
    this.parser.reset();
  }
}

function newCommand(): FoundCommand {
  const args = Args.reused();
  args.first = 1;
  return { spec: null, db: 0, args, local: null, user: null, isNoted: false };
}

export function isPermitted({ user, db }: Session, { access }: TableEntry, args: Args): boolean {
  if (user.unrestricted) return true;
  return user.denial(access, args, db) === null && user.deniedOption(access, args, db) === null;
}

/** True if the command can make EXEC wait for the client's writes or for the other nodes. */
function mayWait({ messages }: ConnectionServer, { cost, runsScripts }: CommandSpec): boolean {
  return cost.changes === "copies" || (runsScripts === true && messages !== null);
}
