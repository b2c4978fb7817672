/**
 * Decrypts every log entry. The key of an entry depends on its session, whose salt is in a
 * registration: in the log, or in the control records of the store. If both are gone, the entry was
 * applied and its session closed before the log was truncated. Such an entry can no longer be
 * decrypted, so only its frame is checked; the output counts these entries.
 * @module
 */
import { createHash } from "node:crypto";
import { ByteReader, equalBytes } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { type MacSource, verdictOn, verifierOf } from "../../control/macs.ts";
import { afterPrefix, prefixes } from "../../control/records.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import { BatchDecoder } from "../../formats/codec/batch.ts";
import {
  type ControlOpcode,
  controlOpcodes,
  decodeBootstrap,
  decodeRegistration,
  isControlOpcode,
  splitTrailer,
} from "../../formats/codec/control.ts";
import { decodeKeyChange } from "../../formats/codec/key-change.ts";
import {
  type EntryHeader,
  entryHeaderBytes,
  entryHeaderIn,
  logDigestOf,
  opcode,
  readEntryHeader,
} from "../../formats/codec/log-entry.ts";
import { node16Of, sessionIdOf } from "../../formats/codec/registration.ts";
import { entryTextAt, LogOpener } from "../../formats/sealed/log.ts";
import { logPrefix, type SealedPlace } from "../../formats/sealed/place.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import type { LogEntry } from "../../storage/log/log.ts";
import { readEntries } from "../../storage/log/segments/reader.ts";
import type { RecoveredLog } from "../../storage/log/segments/recover.ts";
import type { Findings } from "./findings.ts";
import type { IncarnationRow } from "./store.ts";

interface LogInput {
  readonly disk: Disk;
  readonly directory: string;
  readonly place: SealedPlace;
  readonly primitives: Primitives;
  readonly keystore: Keystore;
  readonly macs: MacSource;
  /** Registered incarnations from the store. */
  readonly incarnations: readonly IncarnationRow[];
  readonly survey: RecoveredLog;
}

/** The inputs of a session's subkey. */
interface SubkeyInputs {
  readonly keyId: number;
  readonly node16: number;
  readonly epoch: number;
  readonly salt: Buffer;
}

const sha256 = (data: Uint8Array): Buffer => createHash("sha256").update(data).digest();

class LogCheck {
  private readonly input: LogInput;
  private readonly findings: Findings;
  private readonly sessions = new Map<bigint, SubkeyInputs>();
  private readonly openers = new Map<bigint, LogOpener>();
  /** Index of the bootstrap entry, or 0 if it is no longer in the log. */
  private bootstrapAt = 0;

  constructor(input: LogInput, findings: Findings) {
    this.input = input;
    this.findings = findings;
  }

  run(): void {
    const { disk, directory, survey } = this.input;
    const { findings } = this;
    const before = findings.corruption.length;
    const first = survey.files[0];
    if (first === undefined) return;
    const all = () => readEntries(disk, survey.files, first.firstIndex, survey.last);
    findings.count("log files", survey.files.length);
    for (const { key, value } of this.input.incarnations)
      findings.attempt("control records", () => this.learnRow(key, value));
    const each = (visit: (index: number, header: EntryHeader, entry: Buffer) => void): void => {
      for (const { index, entry } of all())
        findings.attempt(directory, () => visit(index, readEntryHeader(entry), entry));
    };
    findings.attempt(directory, () => requireOneHistory(all()));
    findings.attempt(directory, () => {
      this.bootstrapAt = bootstrapOf(all());
    });
    findings.attempt(directory, () =>
      each((index, header, entry) => this.learn(index, header, entry)),
    );
    if (findings.corruption.length === before)
      findings.attempt(directory, () =>
        each((index, header, entry) => this.entry(index, header, entry)),
      );
    for (const opener of this.openers.values()) opener.dispose();
  }

  /** A row of the incarnations: `dek u32 | node16 u16` → `epoch u16 | salt 32 | …`. */
  private learnRow(key: Buffer, value: Buffer): void {
    const name = afterPrefix(key, prefixes.incarnations);
    const keyId = name.u32();
    const node16 = name.u16();
    const reader = new ByteReader(value);
    const epoch = reader.u16();
    this.add({ keyId, node16, epoch, salt: Buffer.from(reader.bytes(32)) });
  }

  private add(session: SubkeyInputs): void {
    this.sessions.set(sessionIdOf(session.salt, sha256), session);
  }

  private learn(index: number, header: EntryHeader, entry: Buffer): void {
    const code = entry[entryHeaderBytes];
    if (header.keyId !== 0 || !isControlOpcode(code)) return;
    for (const one of registrationsOf(code, this.bodyOf(index, entry))) {
      const { dek, fullNodeId, epoch, salt } = one;
      this.add({ keyId: dek, node16: node16Of(fullNodeId), epoch, salt: Buffer.from(salt) });
    }
  }

  /** The bootstrap entry and all control entries after it are signed. */
  private isSigned(index: number): boolean {
    const { keystore } = this.input;
    return keystore.list().some(({ purpose }) => purpose === "log") && index >= this.bootstrapAt;
  }

  private bodyOf(index: number, entry: Buffer): Buffer {
    const rest = entry.subarray(entryHeaderBytes + 1);
    if (!this.isSigned(index)) return rest;
    const trailer = splitTrailer(rest);
    if (trailer === null) throw new StrongroomError("FORMAT_TRUNCATED", `log entry ${index}`);
    return trailer.body;
  }

  private entry(index: number, header: EntryHeader, entry: Buffer): void {
    const code = entry[entryHeaderBytes];
    if (header.keyId === 0 && isControlOpcode(code)) {
      this.checkMac(index, code, header, entry);
      this.findings.count("control entries");
    } else if (header.keyId === 0) {
      checkPayload(index, entry, entryHeaderBytes, entry.length);
      this.findings.count("plaintext log entries");
    } else {
      this.sealed(index, header, entry);
    }
  }

  private checkMac(index: number, code: ControlOpcode, header: EntryHeader, entry: Buffer): void {
    if (!this.isSigned(index)) return;
    const trailer = splitTrailer(entry.subarray(entryHeaderBytes + 1));
    const verify = verifierOf(this.input.macs);
    const verdict =
      trailer === null
        ? "invalid"
        : verdictOn(this.input.place, { header, opcode: code }, trailer, verify);
    if (verdict === "unavailable") this.findings.count("control entries of retired keys");
    else if (verdict !== "valid")
      throw new StrongroomError("LOG_ENTRY_FORGED", `log entry ${index}`);
  }

  private sealed(index: number, header: EntryHeader, entry: Buffer): void {
    const opener = this.opener(header);
    if (opener === null) {
      this.findings.count("log entries of closed sessions (applied, cannot be decrypted)");
      return;
    }
    try {
      const length = opener.open(entry, 0, entry.length);
      checkPayload(index, entry, entryTextAt, entryTextAt + length);
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      const { code } = error;
      throw new StrongroomError(code, `log entry ${index}`, { cause: error });
    } finally {
      entry.fill(0, entryHeaderBytes);
    }
    this.findings.count("log entries");
  }

  private opener(header: EntryHeader): LogOpener | null {
    const known = this.openers.get(header.session);
    if (known !== undefined) return known;
    const session = this.sessions.get(header.session);
    const { keystore, primitives, place } = this.input;
    if (session === undefined || !keystore.has(session.keyId)) return null;
    const subkey = keystore.derive({ use: "log", group: place.group, ...session });
    const opener = new LogOpener(primitives, subkey, logPrefix(place), session.keyId);
    subkey.fill(0);
    this.openers.set(header.session, opener);
    return opener;
  }
}

/**
 * Finds the bootstrap entry. Entries before it, in a log that was first unencrypted, are not
 * signed.
 */
function bootstrapOf(entries: Iterable<LogEntry>): number {
  for (const { index, entry } of entries)
    if (entryHeaderIn(entry)?.keyId === 0 && entry[entryHeaderBytes] === controlOpcodes.bootstrap)
      return index;
  return 0;
}

/**
 * Checks that every entry contains the digest of the previous one.
 * @throws LOG_HISTORY_BROKEN.
 */
function requireOneHistory(entries: Iterable<LogEntry>): void {
  let digest: Uint8Array | null = null;
  for (const { index, entry } of entries) {
    const previous = entryHeaderIn(entry)?.previous;
    if (digest !== null && previous !== undefined && !equalBytes(digest, previous))
      throw new StrongroomError("LOG_HISTORY_BROKEN", `log entry ${index}`);
    digest = logDigestOf(entry, sha256);
  }
}

function registrationsOf(code: ControlOpcode, body: Buffer) {
  if (code === controlOpcodes.registration) return [decodeRegistration(body)];
  if (code === controlOpcodes.bootstrap) return decodeBootstrap(body).registrations;
  const change = decodeKeyChange(body);
  if (change.kind === "activate") return change.registrations;
  return change.kind === "clear-index-key" ? [change.registration] : [];
}

function checkPayload(index: number, buffer: Buffer, at: number, end: number): void {
  const code = buffer[at];
  if (code === opcode.batch) new BatchDecoder().begin(buffer, at + 1, end);
  else if (code !== opcode.hlcCeiling)
    throw new StrongroomError("ENTRY_OPCODE_UNKNOWN", `log entry ${index}: opcode ${code}`);
}

export function verifyLog(input: LogInput, findings: Findings): void {
  new LogCheck(input, findings).run();
}
