/**
 * Records the accesses to data that the rules in `state/acl/audit-rules.ts` select.
 *
 * `called` belongs wherever INFO commandstats counts a call. That happens once, on the node that
 * runs the command, however often the command has been checked, relayed or tried. The ACL check is
 * the right place only for denials, because it is skipped for some users and repeated for others.
 * @module
 */
import type { AccessRow, Audit } from "../audit/event.ts";
import type { Clock } from "../base/ports.ts";
import { type CommandAccess, needOf, reads, writes } from "../state/acl/access.ts";
import { selects } from "../state/acl/audit-rules.ts";
import type { KeyPattern } from "../state/acl/patterns.ts";
import type { Args } from "../state/commands/args.ts";
import type { CommandSpec } from "../state/commands/command.ts";
import type { UserDirectory } from "../stored-settings/users.ts";

/** Whoever runs a command. */
export interface Accessor {
  /** The name of the ACL user, one character per byte. */
  readonly userName: string;
  /** An IP address, "unix", "library" or "admin port". It never changes. */
  readonly remoteHost: string;
}

interface AccessedCommand {
  readonly name: string;
  readonly access: CommandAccess;
  /** Null for a command of the server. */
  readonly spec: CommandSpec | null;
}

/** Server commands that can show the name or the value of any key. */
const revealing = new Set([
  "subscribe",
  "psubscribe",
  "client|tracking",
  "slowlog|get",
  "acl|log",
  "cluster|getkeysinslot",
]);
/** Data commands that name no key and reach none. Any other one is assumed to reach all keys. */
const reachingNone = /^(dbsize|pfselftest|ft\.(_list|info|alias\w+|explain\w*))$|\|help$/;

/** `declared` is a key that a script has listed, and `any` is a command that names no key. */
type Kind = "read" | "write" | "declared" | "any";
export type Way = "direct" | "script" | "denied" | "ongoing";

interface KnownRow {
  readonly name: string;
  readonly user: string;
  readonly db: number;
  readonly kind: Kind;
  readonly way: Way;
  row: AccessRow;
}

const knownRowsMax = 32;
const nameLengthMax = 200;
/** Numbers the commands of the process, because several instances can share a row. */
let lastCall = 0;

function reachesAnyKey({ name, spec, access }: AccessedCommand, args: Args): boolean {
  if (spec === null) return revealing.has(name);
  if (access.hasKeys) return (spec.readsOtherKeys?.(args) ?? null) !== null;
  // The commands of a script are recorded one by one, and FLUSHALL has a line even without a rule.
  return spec.group !== "scripting" && spec.audited === undefined && !reachingNone.test(name);
}

export class AccessAudit {
  private readonly rowFor: Audit["access"];
  private readonly users: UserDirectory;
  private readonly clock: Pick<Clock, "nowMs">;
  /** Spares most commands the search for their row. */
  private readonly known = new WeakMap<Accessor, KnownRow[]>();
  /** The command that is being recorded. */
  private who!: Accessor;
  private command!: AccessedCommand;
  private db = 0;
  private way: Way = "direct";
  private nowMs = 0;

  constructor(audit: Audit, users: UserDirectory, clock: Pick<Clock, "nowMs">) {
    this.rowFor = audit.access;
    this.users = users;
    this.clock = clock;
  }

  selectsUser(name: string): boolean {
    return this.users.auditRules.keysOf(name) !== null;
  }

  /** Records a command that starts to run. A denied one is recorded whoever the user is. */
  called(who: Accessor, command: AccessedCommand, args: Args, db: number, way: Way = "direct") {
    const rules = this.users.auditRules;
    if (rules.keys.length === 0 || this.rowFor === undefined) return;
    const patterns = way === "denied" ? rules.keys : rules.keysOf(who.userName);
    if (patterns === null) return;
    this.begin(who, command, db, way);
    this.noteKeys(args, patterns);
    if (way !== "denied" && reachesAnyKey(command, args))
      this.rowOf("any").add(lastCall, this.nowMs, null);
  }

  /** Records that a client still receives data through an earlier command, such as MONITOR. */
  continues(who: Accessor, command: AccessedCommand): void {
    const isRecorded = !revealing.has(command.name) || this.selectsUser(who.userName);
    if (!isRecorded || this.rowFor === undefined) return;
    this.begin(who, command, 0, "ongoing");
    this.rowOf("any").add(lastCall, this.nowMs, null);
  }

  private begin(who: Accessor, command: AccessedCommand, db: number, way: Way): void {
    lastCall++;
    this.who = who;
    this.command = command;
    this.db = db;
    this.way = way;
    this.nowMs = this.clock.nowMs();
  }

  private noteKeys(args: Args, patterns: readonly KeyPattern[]): void {
    const { access } = this.command;
    if (access.fixed === null) {
      for (const { at, flags } of access.hasKeys ? access.findKeys(args) : [])
        this.noteKey(args, at, needOf(flags), patterns);
      return;
    }
    for (const { first, last, step, need } of access.fixed) {
      const end = Math.min(last < 0 ? args.count + last : last, args.count - 1);
      for (let at = first; at <= end; at += step) this.noteKey(args, at, need, patterns);
    }
  }

  /** @param need - The ACL permissions that the key requires. EXISTS, for example, needs none. */
  private noteKey(args: Args, at: number, need: number, patterns: readonly KeyPattern[]): void {
    const { buffer } = args;
    const start = args.start(at);
    const end = args.end(at);
    for (const pattern of patterns) {
      if ((pattern.allows & (need || reads)) === 0 || !selects(pattern, buffer, start, end))
        continue;
      const direct = (need & writes) === 0 ? "read" : "write";
      const kind = this.command.spec?.group === "scripting" ? "declared" : direct;
      this.rowOf(kind).add(lastCall, this.nowMs, buffer, start, end);
      return;
    }
  }

  private rowOf(kind: Kind): AccessRow {
    const { who, db, way } = this;
    const { name } = this.command;
    const user = who.userName;
    const known = this.known.get(who) ?? [];
    for (const one of known) {
      if (one.name !== name || one.kind !== kind || one.db !== db) continue;
      if (one.way !== way || one.user !== user) continue;
      if (!one.row.isOpen) one.row = this.newRow(kind);
      return one.row;
    }
    const row = this.newRow(kind);
    this.known.set(who, [{ name, user, db, kind, way, row }, ...known].slice(0, knownRowsMax));
    return row;
  }

  private newRow(kind: Kind): AccessRow {
    const { who, command, db, way } = this;
    return (this.rowFor as NonNullable<Audit["access"]>)({
      event: "access",
      what: command.name,
      ...(way === "denied" && { code: "NOPERM" }),
      user: who.userName.slice(0, nameLengthMax),
      from: who.remoteHost,
      detail: { access: kind, db, ...((way === "script" || way === "ongoing") && { [way]: true }) },
    });
  }
}
