/**
 * Remembers requests that changed only this node: rewrites and repairs of its keyring file. They
 * are not log entries, so each one gets a local row, in the same commit as its change. A repeated
 * request id returns the first result, even after a kill. Hazard: a client that missed the reply to
 * a pause request resends it long after the re-encryption was resumed.
 * See docs/design/keys.md#key-changes.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Applied } from "../api/key-api.ts";
import {
  type LocalRow,
  type RequestKind,
  type RequestRow,
  requestIdRow,
  requestIdsMax,
} from "./local-records.ts";

/** Identifies a request and its operation. */
interface RequestKey {
  /** 16 bytes. */
  readonly request: Buffer;
  readonly kind: RequestKind;
  /** The key that the operation applies to. A value of 0 can also mean that there is no key. */
  readonly keyId: number;
}

/** A request in progress. */
export interface PendingRequest {
  /** Records the request. Must be called together with the change, before either is flushed. */
  add(): void;
  /** Discards the request after a failed flush. */
  drop(): void;
}

const nameOf = (request: Buffer): string => request.toString("hex");

export class RequestLog {
  /** Keyed by id, oldest first. */
  private readonly rows = new Map<string, RequestRow>();
  private readonly changed = new Set<string>();
  private ordinal = 0;

  /** Loads the rows from the store, in any order. */
  restore(rows: readonly RequestRow[]): void {
    for (const row of [...rows].sort((one, other) => one.ordinal - other.ordinal)) {
      this.rows.set(nameOf(row.request), row);
      this.ordinal = row.ordinal;
    }
  }

  /** Rows that changed since the last call. The caller adds them to the next run. */
  takeChanged(): LocalRow[] {
    const taken = [...this.changed].map((name) =>
      requestIdRow(Buffer.from(name, "hex"), this.rows.get(name) ?? null),
    );
    this.changed.clear();
    return taken;
  }

  has(request: Buffer): boolean {
    return this.rows.has(nameOf(request));
  }

  /**
   * Returns the request's original result, or null if it was not executed or is no longer recorded.
   * @throws ADMIN_REQUEST_ID_REUSED if its id belongs to another operation.
   */
  find({ request, kind, keyId }: RequestKey): Applied | null {
    const row = this.rows.get(nameOf(request));
    if (row === undefined) return null;
    if (row.kind !== kind || row.keyId !== keyId)
      throw new StrongroomError("ADMIN_REQUEST_ID_REUSED", nameOf(request));
    return { appliedIndex: row.appliedIndex, changed: false };
  }

  /** @param appliedIndex - The applied index at the time of the request. */
  note({ request, kind, keyId }: RequestKey, appliedIndex: number): PendingRequest {
    const name = nameOf(request);
    return {
      add: () => {
        this.ordinal++;
        this.rows.set(name, { request, kind, keyId, appliedIndex, ordinal: this.ordinal });
        this.changed.add(name);
        if (this.rows.size > requestIdsMax) this.delete(this.rows.keys().next().value as string);
      },
      drop: () => this.delete(name),
    };
  }

  private delete(name: string): void {
    this.rows.delete(name);
    this.changed.add(name);
  }
}
