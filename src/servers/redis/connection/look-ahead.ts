/**
 * Tells the engine early about the keys that a connection will need, so that it finds their records
 * together. These are only hints: nothing here runs a command.
 * @module
 */

import { DiskWait, type NamedCommand } from "../../../replica/api/disk-wait.ts";
import { RespParser } from "../../../resp/parser.ts";
import { Args } from "../../../state/commands/args.ts";
import { arityFits } from "../../../state/commands/errors.ts";
import { dbsize } from "../../../state/commands/keys/dbsize.ts";
import { exists } from "../../../state/commands/keys/exists.ts";
import type { ConnectionServer } from "../connection-api.ts";
import type { TableEntry } from "../context.ts";
import type { Session } from "../session.ts";

/** Two pipelined GETs occupy at least 40 bytes. */
const aheadBytesMin = 40;
/** Number of pipeline bytes that are parsed ahead when one of its commands waits for the disk. */
const upcomingBytesMax = 64 * 1024;

interface Reader {
  readonly session: Session;
  readonly userName: string;
  /** True if a read would run immediately. */
  readonly readsAtOnce: boolean;
  readonly totals: { readonly commands: number };
}

export class LookAhead {
  readonly diskWait: DiskWait;
  /** Position in the parser's chunk up to which GETs were announced to the engine. */
  announcedTo = 0;
  /** True if `announced` has already scanned the bytes that will be received next. */
  private looked = false;
  private readonly server: ConnectionServer;
  private readonly parser: RespParser;
  private readonly reader: Reader;

  /** @param resume - See `DiskWait`. */
  constructor(server: ConnectionServer, parser: RespParser, reader: Reader, resume: () => void) {
    this.server = server;
    this.parser = parser;
    this.reader = reader;
    this.diskWait = new DiskWait(
      resume,
      () => this.upcoming(),
      () => reader.totals.commands,
    );
  }

  /**
   * Announces bytes that the connection will receive soon. Other connections may announce theirs in
   * between.
   * @returns false if no further bytes should be announced first.
   */
  announced(chunk: Buffer, start: number, end: number): boolean {
    const { prefetch } = this.server;
    if (this.parser.pendingBytes > 0 || !this.reader.readsAtOnce) return true;
    this.announcedTo = prefetch.look(chunk, start, end, this.reader.session.db);
    this.looked = true;
    return !prefetch.full;
  }

  /** Call before received bytes are parsed. */
  received(): void {
    this.server.prefetch.announce();
    if (!this.looked) this.announcedTo = 0;
    this.looked = false;
  }

  /**
   * Announces the next GETs to the engine, unless they have already been announced or too few bytes
   * remain.
   */
  announceGets(): void {
    const { ahead, aheadAt, aheadEnd } = this.parser;
    if (aheadAt < this.announcedTo) return;
    if (aheadEnd - aheadAt < aheadBytesMin || !this.reader.readsAtOnce) return;
    const { prefetch } = this.server;
    this.announcedTo = prefetch.look(ahead, aheadAt, aheadEnd, this.reader.session.db);
    prefetch.announce();
  }

  /**
   * Prefetches for a server command with keys, such as WATCH. @returns false if it must wait for
   * the disk.
   */
  prepareKeys({ access, server }: TableEntry, args: Args): boolean {
    const { reader, diskWait } = this;
    const { engine } = this.server;
    const countsKeys = server?.countsKeys?.(args) === true;
    if (countsKeys && !engine.prepareRead(reader, dbsize, 0, new Args(), null, diskWait))
      return false;
    if (!access.hasKeys) return true;
    const found = access.findKeys(args).filter(({ at }) => at < args.count);
    const keys = Args.from(found.map(({ at }) => args.bytes(at)));
    return engine.prepareRead(reader, exists, reader.session.db, keys, null, diskWait);
  }

  /** The data commands that have been received but not parsed yet. */
  private *upcoming(): Generator<NamedCommand> {
    const { ahead, aheadAt, aheadEnd } = this.parser;
    if (aheadAt === aheadEnd) return;
    const parser = new RespParser();
    const args = new Args();
    args.first = 1;
    parser.feed(ahead, aheadAt, Math.min(aheadEnd, aheadAt + upcomingBytesMax));
    while (parser.next()) {
      const { buffer, starts, ends, argc } = parser;
      Object.assign(args, { buffer, starts, ends, count: argc - 1 });
      const entry = this.server.table.find(buffer, starts[0], ends[0]);
      if (entry?.name === "select") return;
      if (entry?.spec != null && arityFits(entry.arity, args.count))
        yield { spec: entry.spec, db: this.reader.session.db, args };
    }
  }
}
