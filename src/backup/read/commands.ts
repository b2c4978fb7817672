/**
 * Reads the commands in a backup's log entries without applying them. No store is needed, because
 * each record lists the sessions of its entries.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { Keystore } from "../../crypto/keystore.ts";
import { BatchDecoder, transactionCode } from "../../formats/codec/batch.ts";
import { opcode, readEntryHeader } from "../../formats/codec/log-entry.ts";
import { node16Of, type Registration, sessionIdOf } from "../../formats/codec/registration.ts";
import { entryTextAt, LogOpener } from "../../formats/sealed/log.ts";
import { logPrefix } from "../../formats/sealed/place.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import { keyringGroup } from "../../replica/files/data-directory.ts";
import { Args } from "../../state/commands/args.ts";
import { addKeys, type EntryBatch } from "./history.ts";

/** `args` is valid only during the call. */
type VisitCommand = (code: number, database: number, args: Args) => void;

/** The group number used in a node's files and entries, regardless of its number in a cluster. */
const { group } = keyringGroup("");

export class CommandReader implements Disposable {
  private readonly primitives: Primitives;
  private readonly prefix: Buffer;
  private readonly keystore: Keystore;
  private readonly openers = new Map<bigint, LogOpener>();
  private sessions: readonly Registration[] = [];
  private readonly batch = new BatchDecoder();
  private readonly args = new Args();

  constructor(primitives: Primitives, cluster: Uint8Array) {
    this.primitives = primitives;
    this.prefix = logPrefix({ cluster, group });
    this.keystore = new Keystore(primitives);
  }

  /** Must be called for each batch before its entries are read. */
  enter({ keys, sessions }: EntryBatch): void {
    addKeys(this.keystore, keys);
    this.sessions = sessions;
    if (keys.length > 0) this.dropOpeners();
  }

  /**
   * Decrypts the entry in place and visits its commands, including those in transactions.
   * @throws CRYPTO_*, FORMAT_*.
   */
  read(entry: Buffer, visit: VisitCommand): void {
    const { batch, args } = this;
    const { keyId, session } = readEntryHeader(entry);
    if (keyId === 0) return;
    const length = this.openerOf(session).open(entry, 0, entry.length);
    if (entry[entryTextAt] !== opcode.batch) return;
    batch.begin(entry, entryTextAt + 1, entryTextAt + length);
    Object.assign(args, { buffer: entry, starts: batch.starts, ends: batch.ends, first: 0 });
    for (let left = batch.count; left > 0; left--) {
      batch.command();
      if (batch.code === transactionCode) left += this.enterTransaction();
      else {
        batch.arguments();
        args.count = batch.argc;
        visit(batch.code, batch.database, args);
      }
    }
  }

  /** Skips the watched keys. @returns the number of commands. */
  private enterTransaction(): number {
    const { batch } = this;
    for (let watches = batch.u32(); watches > 0; watches--) {
      batch.u8();
      batch.safe64();
      batch.u32();
      batch.bytes();
    }
    return batch.u32();
  }

  private openerOf(session: bigint): LogOpener {
    const known = this.openers.get(session);
    if (known !== undefined) return known;
    const { primitives } = this;
    const found = this.sessions.find(
      ({ salt }) => sessionIdOf(salt, primitives.sha256) === session,
    );
    if (found === undefined) throw new StrongroomError("CRYPTO_KEY_UNKNOWN", "an unknown session");
    const { dek: keyId, salt, epoch } = found;
    const node16 = node16Of(found.fullNodeId);
    const subkey = this.keystore.derive({ use: "log", keyId, salt, group, node16, epoch });
    const opener = new LogOpener(primitives, subkey, this.prefix, keyId);
    subkey.fill(0);
    this.openers.set(session, opener);
    return opener;
  }

  private dropOpeners(): void {
    for (const opener of this.openers.values()) opener.dispose();
    this.openers.clear();
  }

  [Symbol.dispose](): void {
    this.dropOpeners();
    this.keystore.close();
  }
}
