/**
 * Collects accesses to data. A signed line costs many times as much as a command, so all accesses
 * with the same user, address, command and result share one row, which is written every few seconds
 * with the tags of its distinct keys. Key names exist only in memory.
 *
 * Hazard: a user could fill the buffer or the table first, in order to read unnoticed. While there
 * is no room, rows keep counting, and only the tags of further keys are lost. While there are too
 * many rows, new ones give up the command and then the address, but keep the user. Denials need no
 * permission, so each user has a small allowance of rows and tags for them. While the volume is
 * almost full, that applies to all accesses.
 * @module
 */
import type { AccessRow, AuditEvent } from "../event.ts";

/** A line must fit on a page of the console. */
const tagsPerLine = 1000;
export const tagsMax = 32_768;
/** The number of rows that keep all their fields. As many again keep their address. */
export const exactRowsMax = 1024;
/** There can be a few rows for each of 10,000 users. */
const rowsMax = 65_536;
export const allowanceMax = { rows: 16, tags: 256 };
/** A longer name is not remembered, so its tag may be repeated. */
const nameBytesMax = 256;

interface Outlet {
  /** Null while the keys are closed. */
  tagOf(buffer: Buffer, start: number, end: number): string | null;
  hasRoom(): boolean;
  /** True while the volume is almost full. */
  isShort(): boolean;
  write(event: AuditEvent, timeMs: number, more: object): void;
  /** Counts an access for which there is not even a row. */
  lose(): void;
}

/** What a user has left until the rows are next written. */
type Allowance = typeof allowanceMax;

class Row implements AccessRow {
  isOpen = true;
  /** The number of commands. */
  count = 0;
  /** The number of accesses whose keys are not among `tags`. */
  unnamed = 0;
  sinceMs = 0;
  untilMs = 0;
  readonly tags: string[] = [];
  readonly event: AuditEvent;
  private lastCall = -1;
  private readonly names = new Set<string>();
  private readonly owner: AccessRows;
  private readonly allowance: Allowance | null;

  constructor(owner: AccessRows, event: AuditEvent, allowance: Allowance | null) {
    this.allowance = allowance;
    this.owner = owner;
    this.event = event;
  }

  add(call: number, nowMs: number, buffer: Buffer | null, start = 0, end = 0): void {
    if (this.count === 0) this.sinceMs = nowMs;
    if (call !== this.lastCall) this.count++;
    this.lastCall = call;
    this.untilMs = nowMs;
    const name = end - start > nameBytesMax ? undefined : buffer?.toString("latin1", start, end);
    if (name !== undefined && this.names.has(name)) return;
    const isAllowed = buffer !== null && (this.allowance === null || this.allowance.tags-- > 0);
    const tag = isAllowed ? this.owner.takeTag(buffer, start, end) : null;
    if (tag === null) this.unnamed++;
    else this.tags.push(tag);
    if (tag !== null && name !== undefined) this.names.add(name);
    if (this.owner.isFull) this.owner.flush();
  }
}

/** The event with fewer fields, for when there are too many rows. */
function coarser(
  { event, code, user, from, detail }: AuditEvent,
  keepsAddress: boolean,
): AuditEvent {
  return {
    event,
    what: "several",
    ...(code !== undefined && { code }),
    ...(user !== undefined && { user }),
    from: keepsAddress && from !== undefined ? from : "several",
    detail: { access: detail?.access ?? "any" },
  };
}

export class AccessRows {
  private readonly outlet: Outlet;
  private readonly rows = new Map<string, Row>();
  private readonly allowances = new Map<string | undefined, Allowance>();
  private tagCount = 0;

  constructor(outlet: Outlet) {
    this.outlet = outlet;
  }

  get isFull(): boolean {
    return this.tagCount >= tagsMax;
  }

  get isEmpty(): boolean {
    return this.rows.size === 0;
  }

  rowOf(exact: AuditEvent): AccessRow {
    const { rows } = this;
    const allowance = this.allowanceFor(exact);
    const mayAdd = (allowance?.rows ?? 1) > 0;
    const isKept = (mayAdd && rows.size < exactRowsMax) || rows.has(JSON.stringify(exact));
    const event = isKept ? exact : coarser(exact, mayAdd && rows.size < 2 * exactRowsMax);
    const key = JSON.stringify(event);
    const known = rows.get(key);
    if (known !== undefined) return known;
    if (rows.size >= rowsMax) return { isOpen: false, add: () => this.outlet.lose() };
    if (allowance !== null) allowance.rows--;
    const row = new Row(this, event, allowance);
    rows.set(key, row);
    return row;
  }

  private allowanceFor({ code, user }: AuditEvent): Allowance | null {
    if (code === undefined && !this.outlet.isShort()) return null;
    const allowance = this.allowances.get(user) ?? { ...allowanceMax };
    this.allowances.set(user, allowance);
    return allowance;
  }

  takeTag(buffer: Buffer, start: number, end: number): string | null {
    if (this.isFull) return null;
    this.tagCount++;
    return this.outlet.tagOf(buffer, start, end);
  }

  /** Writes all rows, unless there is no room. */
  flush(hasRoom = this.outlet.hasRoom()): void {
    if (!hasRoom) return;
    for (const row of this.rows.values()) {
      const { event, tags, count, unnamed, sinceMs, untilMs } = row;
      row.isOpen = false;
      for (let at = 0; at === 0 || at < tags.length; at += tagsPerLine)
        this.outlet.write(event, untilMs, {
          keyTags: tags.slice(at, at + tagsPerLine),
          ...(at === 0 && unnamed > 0 && { unnamed }),
          since: new Date(sinceMs).toISOString(),
          count: at === 0 ? count : 0,
        });
    }
    this.rows.clear();
    this.allowances.clear();
    this.tagCount = 0;
  }
}
