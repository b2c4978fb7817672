/**
 * Tracks the log sessions of the shipped entries. Each record lists the sessions that it needs, so
 * that a reader can decrypt its entries and a later leader can decrypt the following ones. The
 * control state cannot provide this, because it forgets a session when its node registers again.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import { controlOpcodes, decodeRegistration, splitTrailer } from "../../formats/codec/control.ts";
import { decodeKeyChange } from "../../formats/codec/key-change.ts";
import { type EntryHeader, entryHeaderBytes } from "../../formats/codec/log-entry.ts";
import { node16Of, type Registration, sessionIdOf } from "../../formats/codec/registration.ts";
import { entryTextAt, LogOpener } from "../../formats/sealed/log.ts";
import { logPrefix } from "../../formats/sealed/place.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { wallTimeOf } from "./wall-time.ts";

/** The maximum number of sessions that a record passes on to the next one. */
const carriedMax = 64;

/** The facts that the backup needs about an unencrypted entry. */
interface ControlFacts {
  /** The key whose wrapped copies the entry contains, or 0 if there is none. */
  readonly wrappedKey: number;
  readonly registrations: readonly Registration[];
}

export function factsOf(entry: Buffer): ControlFacts {
  const none = { wrappedKey: 0, registrations: [] };
  const body = splitTrailer(entry.subarray(entryHeaderBytes + 1))?.body;
  try {
    if (body === undefined) return none;
    if (entry[entryHeaderBytes] === controlOpcodes.registration)
      return { ...none, registrations: [decodeRegistration(body)] };
    if (entry[entryHeaderBytes] !== controlOpcodes.keyChange) return none;
    const change = decodeKeyChange(body);
    if ("wrappedKeys" in change) return { ...none, wrappedKey: change.keyId };
    return "registrations" in change ? { ...none, registrations: change.registrations } : none;
  } catch (error) {
    // Such an entry was skipped by an operator.
    if (!isStrongroomError(error)) throw error;
    return none;
  }
}

function registrationOf({ control }: BackupReplica, session: bigint): Registration | undefined {
  const found = control.sessions.get(session);
  const writer = found === undefined ? null : control.writer(found.dek, found.node16);
  if (found === undefined || writer === null) return undefined;
  return { dek: found.dek, fullNodeId: writer.fullNodeId, epoch: found.epoch, salt: found.salt };
}

/** The sessions that the next entry after the applied one may belong to. */
export function openSessions(group: BackupReplica): Registration[] {
  const open = [...group.control.current.values()].slice(-carriedMax);
  return open.flatMap(({ session }) => registrationOf(group, session) ?? []);
}

/** The sessions of one record. */
export class Sessions {
  private readonly group: BackupReplica;
  private readonly listed = new Map<bigint, Registration>();
  /** The sessions that later entries may use. */
  private later: bigint[] = [];
  private used = 0n;
  private opener: { readonly session: bigint; readonly opener: LogOpener } | null = null;

  /** @param known - The sessions of the previous record. */
  constructor(group: BackupReplica, known: readonly Registration[]) {
    this.group = group;
    this.open(known);
  }

  open(registrations: readonly Registration[]): void {
    const { control } = this.group;
    for (const registration of registrations) {
      if (control.keys.get(registration.dek)?.purpose !== "log") continue;
      const session = sessionIdOf(registration.salt, control.deps.sha256);
      this.listed.set(session, registration);
      this.later = [...this.later, session].slice(-carriedMax);
    }
  }

  private find(session: bigint): Registration | undefined {
    return this.listed.get(session) ?? registrationOf(this.group, session);
  }

  /** Records the session of an encrypted entry. */
  use(session: bigint): void {
    if (session === this.used) return;
    const registration = this.find(session);
    if (registration === undefined) return;
    this.used = session;
    this.listed.set(session, registration);
    this.later = [session];
  }

  /** The sessions of the record. */
  get list(): Registration[] {
    return [...this.listed.values()];
  }

  /** The sessions that the next record may need. */
  get carried(): Registration[] {
    return this.later.flatMap((session) => this.listed.get(session) ?? []);
  }

  /**
   * Decrypts an entry in place.
   * @returns its time in milliseconds, or null if it is not authentic or its key is gone.
   */
  timeOf({ session }: EntryHeader, entry: Buffer): number | null {
    const { node, place } = this.group;
    const registration = this.find(session);
    if (registration === undefined || !node.keystore.has(registration.dek)) return null;
    const { dek: keyId, fullNodeId, epoch, salt } = registration;
    const writer = { group: place.group, node16: node16Of(fullNodeId), epoch };
    if (this.opener?.session !== session) {
      const subkey = node.keystore.derive({ use: "log", keyId, salt, ...writer });
      this.close();
      const opener = new LogOpener(node.primitives, subkey, logPrefix(place), keyId);
      this.opener = { session, opener };
      subkey.fill(0);
    }
    try {
      // The payload is an opcode and a timestamp, which begins with 48 bits of milliseconds.
      const length = this.opener.opener.open(entry, 0, entry.length);
      return length < 9 ? null : wallTimeOf(this.group, entry.readUIntBE(entryTextAt + 1, 6));
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      return null;
    }
  }

  /** Zeroes the subkey used by `timeOf`. */
  close(): void {
    this.opener?.opener.dispose();
    this.opener = null;
  }
}
