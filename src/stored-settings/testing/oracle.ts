/**
 * For tests: checks the five properties in docs/design/administration.md#stored-settings. It knows
 * only what an operator knows, which is the files, the commands, what was in effect, and the log.
 * It imports nothing from the rule, and never predicts a value. See `subjects.ts` for the notation.
 * @module
 */
import { none, type Subject } from "./subjects.ts";

/** Who has revoked a grant: a node's number, or else somebody whom no file may overrule. */
type Author = number | "command";

export interface Knowledge {
  /** The value that each member has last read or written. */
  readonly files: readonly string[];
  /** The members that have joined with a limit that has never been in effect. */
  readonly idle: readonly number[];
  readonly revoked: Readonly<Record<string, Author>>;
  /** The limit that a command or a restore has set since the last edit. */
  readonly asked: string;
  /** True while nothing but the files has had a say. */
  readonly isFilesOnly: boolean;
}

export const noKnowledge: Knowledge = {
  files: [],
  idle: [],
  revoked: {},
  asked: none,
  isFilesOnly: true,
};

/** The values in effect around a step. */
interface Effect {
  readonly before: string;
  readonly after: string;
}

interface Start extends Effect {
  readonly node: number;
  readonly file: string;
  readonly isJoining: boolean;
  readonly log: string;
}

const passwordsOf = (value: string): string[] => value.match(/[a-z]/g) ?? [];
const isOn = (value: string): boolean => value !== none && !value.includes("!");
const loginsOf = (value: string): string[] => (isOn(value) ? passwordsOf(value) : []);
const without = <T>(all: readonly T[], others: readonly T[]): T[] =>
  all.filter((one) => !others.includes(one));
const severityOf = (limit: string): number => ["2", "1"].indexOf(limit);
const isHarsher = (one: string, other: string): boolean => severityOf(one) > severityOf(other);
const meaningOf = (file: string): string => (file === "0" ? none : file);

export class Oracle {
  private readonly kind: Subject["kind"];
  /** Called with each property that a step breaks. */
  private readonly fail: (property: string) => void;

  constructor(kind: Subject["kind"], fail: (property: string) => void) {
    this.kind = kind;
    this.fail = fail;
  }

  private grantsOf(value: string): string[] {
    if (this.kind === "limit") return without([value], [none, "0"]);
    const state = this.kind === "user" && isOn(value) ? ["on"] : [];
    return [...passwordsOf(value), ...state, ...(value.includes("*") ? ["*"] : [])];
  }

  /** The grants that a change makes usable. A user without a login can use none. */
  private gained({ before, after }: Effect): string[] {
    if (this.kind === "limit") return isHarsher(after, before) ? [after] : [];
    // Every password works in an open database.
    if (loginsOf(after).length === 0 || (this.kind === "password" && before === none)) return [];
    const logins = without(loginsOf(after), loginsOf(before));
    return [...logins, ...without(this.grantsOf(after), this.grantsOf(before))];
  }

  private revokedAfter(known: Knowledge, { before, after }: Effect, by: Author) {
    const had = this.grantsOf(before);
    const has = this.grantsOf(after);
    const isLowered = this.kind === "limit" && !isHarsher(before, after);
    const ended = isLowered ? [] : without(had, has);
    // No file can take back the deletion of a user who had no line.
    const hadNoLine = this.kind === "user" && known.files.every((file) => file === none);
    const author = hadNoLine && after === none ? "command" : by;
    const kept = Object.entries(known.revoked).filter(
      ([grant]) => ![...has, ...ended].includes(grant),
    );
    const all = [...kept, ...ended.map((grant) => [grant, author] as const)];
    return Object.fromEntries(all.sort());
  }

  private checkNoReturn(known: Knowledge, effect: Effect, node: number | null): void {
    for (const grant of this.gained(effect))
      if (grant in known.revoked && known.revoked[grant] !== node)
        this.fail("1: a revoked grant has returned");
  }

  /** Checks what holds after every step. */
  private settled(known: Knowledge, value: string): Knowledge {
    const { files, asked, isFilesOnly } = known;
    if (this.kind === "limit" && [...files, asked].every((one) => isHarsher(value, one)))
      this.fail("3: nobody has asked for so harsh a limit");
    const wanted = meaningOf(files[0]);
    const isAgreed = files.every((file) => meaningOf(file) === wanted);
    const isUnsaid = this.kind === "password" && wanted === none;
    if (isFilesOnly && isAgreed && !isUnsaid && value !== wanted)
      this.fail("4: the configuration of all nodes is not in effect");
    return known;
  }

  command(known: Knowledge, effect: Effect, value: string): Knowledge {
    if (effect.after !== value) this.fail("5: a command has not had its effect");
    const revoked = this.revokedAfter(known, effect, "command");
    return this.settled({ ...known, revoked, asked: value, isFilesOnly: false }, effect.after);
  }

  /** ACL LOAD on the first node. It may give anything, but revokes as a file does. */
  load(known: Knowledge, effect: Effect, file: string): Knowledge {
    if (effect.after !== file) this.fail("5: ACL LOAD has not had its effect");
    const revoked = this.revokedAfter(known, effect, 0);
    return this.settled({ ...known, revoked, files: known.files.with(0, file) }, effect.after);
  }

  /** ACL SAVE or CONFIG REWRITE has changed a node's file. */
  write(known: Knowledge, { before, after }: Effect, node: number, file: string): Knowledge {
    // No line can say that the default user has no password at all.
    const expected = this.kind === "password" && after === "" ? none : after;
    if (after !== before || meaningOf(file) !== expected)
      this.fail("2: a written file differs from what is in effect");
    const files = known.files.with(node, file);
    return this.settled({ ...known, files, idle: without(known.idle, [node]) }, after);
  }

  /**
   * A restore or a promotion, with the first start of the copy.
   * @param original - The value at the end of the backup.
   */
  restore(known: Knowledge, original: string, start: Start): Knowledge {
    const { file, after } = start;
    const entries = Object.keys(known.revoked).map((grant) => [grant, "command"] as const);
    const copy = { ...known, files: [], revoked: Object.fromEntries(entries) };
    // A restore to the time of an open database opens it, as the operator has asked.
    const isOpen = this.kind === "password" && start.before === none;
    if (!isOpen) this.checkNoReturn(copy, { before: original, after }, null);
    this.checkReport(start);
    const revoked = this.revokedAfter(copy, start, 0);
    const next = { files: [file], idle: [], revoked, asked: after, isFilesOnly: false };
    return this.settled(next, after);
  }

  start(known: Knowledge, start: Start): Knowledge {
    const { node, file, before, after, isJoining } = start;
    const former = known.files.at(node);
    this.checkNoReturn(known, start, node);
    this.checkReport(start);
    // The removal of `requirepass` changes nothing.
    const isUnsaid = this.kind === "password" && file === none && former !== undefined;
    const closes = this.kind === "password" && before === none && file !== none && !isJoining;
    const isEdit = former !== undefined && file !== former && !isUnsaid && !isJoining;
    if (closes && after !== file) this.fail("5: a password has not closed an open database");
    if (isEdit) this.checkEdit(known, start, former);
    else if (after !== before && !closes && known.files.length > 0)
      this.fail("3: a start without an edit has changed the setting");
    const wasIdle = known.idle.includes(node);
    const isIdle = (isJoining || (wasIdle && !isEdit)) && file !== none && file !== after;
    const keepsAsked = !isEdit || (after === before && (file !== none || wasIdle));
    const next = {
      files: isUnsaid ? known.files : known.files.toSpliced(node, 1, file),
      idle: [...without(known.idle, [node]), ...(isIdle ? [node] : [])].sort(),
      revoked: this.revokedAfter(known, start, node),
      asked: keepsAsked ? known.asked : none,
      // The file with which a node joins is meant to have no effect.
      isFilesOnly: known.isFilesOnly && !(isJoining && file !== before),
    };
    return this.settled(next, after);
  }

  private checkEdit(known: Knowledge, start: Start, former: string): void {
    const { node, file, before, after, log } = start;
    const added = without(this.grantsOf(file), [...this.grantsOf(former), "on", "*"]);
    const isExcused = added.some(
      (grant) => grant in known.revoked && known.revoked[grant] !== node,
    );
    if (this.hasKeptRemoved(known, start, former) && !(isExcused && log.includes("are withheld")))
      this.fail("2: what was removed from the file is still in effect");
    const usable = without(loginsOf(file), without(passwordsOf(former), passwordsOf(before)));
    if (
      loginsOf(before).length > 0 &&
      usable.length > 0 &&
      isOn(after) &&
      passwordsOf(after).length === 0
    )
      this.fail("2: an edit has left a user without any password");
    if (file === "z" && after !== "z") this.fail("5: a new password does not work");
  }

  private hasKeptRemoved(known: Knowledge, { node, file, after }: Start, former: string): boolean {
    if (this.kind === "limit") {
      const isWithoutEffect = file === none && former !== after && known.idle.includes(node);
      return isHarsher(after, file) && !isWithoutEffect;
    }
    if (this.kind === "user" && file === none) return after !== none;
    if (former.includes("*") && !file.includes("*") && after.includes("*")) return true;
    return without(loginsOf(former), loginsOf(file)).some((one) => loginsOf(after).includes(one));
  }

  /** Nothing is ignored silently, and nothing is reported without a reason. */
  private checkReport({ file, after, log }: Start): void {
    const isIgnored = file !== none && meaningOf(file) !== after;
    if (isIgnored !== /are withheld|are overruled/.test(log))
      this.fail("the log is wrong about an option without effect");
    if ((file === none && after !== none) !== log.includes("the configuration lacks"))
      this.fail("the log is wrong about a setting without an option");
  }
}
