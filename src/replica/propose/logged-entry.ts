/**
 * An entry that the log delivers, as opposed to a batch that this process has just appended. It is
 * opened only when it is applied.
 * @module
 */
import {
  type EntryHeader,
  entryHeaderBytes,
  logDigestOf,
  opcode,
  readEntryHeader,
} from "../../formats/codec/log-entry.ts";

/** An entry at its final position in the log. */
export interface CommittedEntry extends EntryHeader {
  /** Digest of the log up to and including the entry. */
  readonly digest: Uint8Array;
  /** True for a registration, a bootstrap and a keyring change. They are never sealed. */
  readonly isControl: boolean;
  /** Returns the plaintext, which consists of the opcode followed by the body. */
  payload(): Buffer;
}

/** Opens a sealed entry in place. */
export interface EntryOpener {
  /** @returns the position of the plaintext payload in `entry`. */
  open(header: EntryHeader, entry: Buffer): { at: number; end: number };
}

export class LoggedEntry implements CommittedEntry {
  readonly keyId: number;
  readonly session: bigint;
  readonly seq: number;
  readonly previous: Uint8Array;
  readonly digest: Uint8Array;
  readonly bytes: Buffer;
  private readonly opener: EntryOpener;
  private opened: { at: number; end: number } | null = null;

  /** @throws FORMAT_* if the header is not valid. */
  constructor(bytes: Buffer, sha256: (data: Uint8Array) => Buffer, opener: EntryOpener) {
    const { keyId, session, seq, previous } = readEntryHeader(bytes);
    this.keyId = keyId;
    this.session = session;
    this.seq = seq;
    this.previous = previous;
    // Opening the entry changes its bytes.
    this.digest = logDigestOf(bytes, sha256);
    this.bytes = bytes;
    this.opener = opener;
  }

  get isControl(): boolean {
    const code = this.bytes[entryHeaderBytes];
    return this.keyId === 0 && code >= opcode.registration && code <= opcode.keyring;
  }

  payload(): Buffer {
    if (this.keyId === 0) return this.bytes.subarray(entryHeaderBytes);
    this.opened ??= this.opener.open(this, this.bytes);
    return this.bytes.subarray(this.opened.at, this.opened.end);
  }
}
