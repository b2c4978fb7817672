/**
 * What the database remembers in order to tell an edited startup option from an outdated one: the
 * options of each node's previous start, the latest option that any node has read or written, and
 * the values that have been replaced. All are rows beside the users, so they are encrypted,
 * replicated, and change together with the settings.
 *
 * Events are ordered by *periods* instead of clocks. A replaced value is stamped with the current
 * period, and a start begins a new one if the current one has any stamp. So a value was replaced
 * after a start exactly if its stamp is not lower than that start's period.
 *
 * 1.0.0-rc.4 knows only the rows `replaced passwords` and `acl file`. They are kept current, so
 * that such a node revives nothing, and they are read, because it writes no others.
 * See docs/formats/internal-database.md, and `servers/redis/config/startup-rule.ts` for the rule.
 * @module
 */
import type { RowChange } from "../keyspace/stored-rows.ts";
import type { Sha256, User } from "./user.ts";

/** The names of settings that are not parameters. A user's line is `userSetting(name)`. */
export const passwordSetting = "requirepass";
export const userSetting = (name: string): string => `user ${name}`;
export const passwordSettingOf = (name: string): string =>
  name === "default" ? passwordSetting : `password of ${name}`;

export const anyPassword = "nopass";
const enabledState = "on";

/** The digests of a user's passwords, or `anyPassword`. */
export function credentialsOf(user: User | null | undefined): readonly string[] {
  return user?.nopass ? [anyPassword] : (user?.passwords ?? []);
}

/** Everything that lets a client log in. Each grant that ends is a replaced password. */
export function grantsOf(user: User | null | undefined): readonly string[] {
  return [...(user?.enabled ? [enabledState] : []), ...credentialsOf(user)];
}

/** Each of these parts of a configuration has its own record, because it may be absent. */
export type OptionSet = "password" | "users" | "parameters";

export interface Start {
  /** 0 if any replacement may be later than the start. */
  readonly period: number;
  /** Digests of the options that were given, by the name of the setting. */
  readonly options: ReadonlyMap<string, string>;
  /** Further options that are no edit, such as the lines that ACL SAVE has written since. */
  readonly known: ReadonlyMap<string, string>;
  /** The settings whose option, or lack of one, has never been in effect. */
  readonly overruled: ReadonlySet<string>;
}

export function startOf(period: number, options: Start["options"] = new Map()): Start {
  return { period, options, known: new Map(), overruled: new Set() };
}

export type SettingValue = readonly [name: string, value: string];

const periodRow = "settings period";
/** Prefix for the digest of a setting's name and value. Such a row contains a period. */
const replacedRows = "replaced value ";
const replacedMax = 1024;
/** Prefix for an `OptionSet` and a node's id. Such a row contains a `Start` as JSON. */
const startRows = "start with ";
/** Prefix for an `OptionSet`. Such a row contains `latestOptions` as JSON. */
const latestRows = "latest options ";
/** Exists once a leader has stored its parameters. Until then, a missing one is unknown. */
const parametersRow = "parameters stored";
/** Until then, the id of the node that was leading when the upgrade began. */
const leaderRow = "parameters expected from";
const restoredRow = "was restored";
/** The digests of replaced passwords of "default", newest first. */
const passwordsRow = "replaced passwords";
const passwordsMax = 256;
/** The digest of the newest ACL file. With a space and a node's id, that of the node's own file. */
const fileRow = "acl file";

/** True for the rows that describe the nodes of one group, as opposed to its settings. */
export const isRowOfNodes = (name: string): boolean =>
  [startRows, latestRows, `${fileRow} `, leaderRow, restoredRow].some((prefix) =>
    name.startsWith(prefix),
  );

export class SettingHistory {
  /** Set at startup. A library has its own `id`, because its options are not those of `serve`. */
  node = { id: "", isMember: false };
  /**
   * Identifies the restore from which the data comes: "" if there is none, and undefined while the
   * node has no data. A restore by 1.0.0-rc.4 keeps the original's starts, which this tells apart.
   */
  restoreId: () => string | undefined = () => undefined;
  private readonly source: { readonly rows: ReadonlyMap<string, string> };
  private readonly host: { readonly sha256: Sha256 };

  constructor(source: SettingHistory["source"], host: SettingHistory["host"]) {
    this.source = source;
    this.host = host;
  }

  private get rows(): ReadonlyMap<string, string> {
    return this.source.rows;
  }

  private row(name: string, to: string): RowChange {
    return { name, from: this.rows.get(name) ?? "", to };
  }

  private hash(text: string): string {
    return this.host.sha256(Buffer.from(text, "latin1")).toString("hex");
  }

  /** 96 bits in hexadecimal. */
  digestOf(text: string): string {
    return this.hash(text).slice(0, 24);
  }

  private get period(): number {
    return Number(this.rows.get(periodRow) ?? 1);
  }

  private get passwords(): string[] {
    return this.rows.get(passwordsRow)?.split(" ") ?? [];
  }

  private stampName([name, value]: SettingValue): string {
    return replacedRows + this.digestOf(`${name}\n${value}`);
  }

  /** The replaced passwords that only an older version has recorded, at an unknown time. */
  private get unstamped(): SettingValue[] {
    return this.passwords
      .map((digest): SettingValue => [passwordSetting, digest])
      .filter((value) => !this.rows.has(this.stampName(value)));
  }

  /** The period in which a value was last replaced, or null if that is not remembered. */
  replacedIn(name: string, value: string): number | null {
    const stamp = this.rows.get(this.stampName([name, value]));
    if (stamp !== undefined) return Number(stamp);
    return name === passwordSetting && this.listsPassword(value) ? this.period : null;
  }

  /** True if a node of 1.0.0-rc.4 also knows that this password was replaced. */
  listsPassword(digest: string): boolean {
    return this.passwords.includes(digest);
  }

  /** The changes that record these values as replaced now, and forget the oldest if necessary. */
  replacing(values: readonly SettingValue[]): RowChange[] {
    if (values.length === 0) return [];
    const names = new Set(values.slice(0, replacedMax).map((value) => this.stampName(value)));
    const others = [...this.rows].filter(([name]) => isStamp(name) && !names.has(name));
    const excess = others.length + names.size - replacedMax;
    const oldest = others.sort((one, other) => Number(one[1]) - Number(other[1]));
    const ended = values
      .filter(([name]) => name === passwordSetting)
      .map(([, grant]) => grant)
      .filter((grant) => grant !== anyPassword && grant !== enabledState);
    const passwords = [...new Set([...ended, ...this.passwords])].slice(0, passwordsMax);
    return changed([
      ...[...names].map((name) => this.row(name, String(this.period))),
      ...oldest.slice(0, Math.max(excess, 0)).map(([name]) => this.row(name, "")),
      this.row(passwordsRow, passwords.join(" ")),
    ]);
  }

  private startName(set: OptionSet): string {
    return `${startRows}${set} ${this.node.id}`;
  }

  private isOfOriginal(start: string): boolean {
    const current = this.restoreId();
    return Boolean(current) && (JSON.parse(start).restore ?? current) !== current;
  }

  private get starts(): string[] {
    return [...this.rows].filter(([name]) => name.startsWith(startRows)).map(([, text]) => text);
  }

  previousStart(set: OptionSet): Start | null {
    const text = this.rows.get(this.startName(set));
    if (text === undefined || this.isOfOriginal(text)) return null;
    const { period, options, known, overruled } = JSON.parse(text);
    return {
      period,
      options: new Map(options),
      known: new Map(known),
      overruled: new Set(overruled),
    };
  }

  /** The changes that replace this node's record. */
  recording(set: OptionSet, { period, options, known, overruled }: Start): RowChange[] {
    const text = JSON.stringify({
      period,
      options: [...options],
      known: [...known],
      overruled: [...overruled],
      restore: this.restoreId(),
    });
    return changed([this.row(this.startName(set), text)]);
  }

  /**
   * For each setting, the latest option that a node has taken for an edit, or has written to its
   * file. No node takes it for an edit again, however late it reads it.
   */
  latestOptions(set: OptionSet): Start["options"] {
    const { file, options } = JSON.parse(this.rows.get(latestRows + set) ?? "{}");
    // 1.0.0-rc.4 loads a file without recording its lines.
    return new Map(set === "users" && file !== this.rows.get(fileRow) ? [] : options);
  }

  /** @param text - The ACL file, if it becomes the newest one with the same write. */
  recordingLatest(set: OptionSet, options: Start["options"], text?: string): RowChange[] {
    const newest = text === undefined ? this.rows.get(fileRow) : this.hash(text);
    const record = { options: [...options], file: set === "users" ? newest : undefined };
    return changed([this.row(latestRows + set, options.size > 0 ? JSON.stringify(record) : "")]);
  }

  /**
   * The period for a start that is recorded now, and the changes that begin it.
   * @param isReplacing - True if the same write replaces values.
   */
  nextPeriod(isReplacing: boolean): { period: number; changes: RowChange[] } {
    const { period, unstamped } = this;
    const isCurrent = ([name, text]: [string, string]) => isStamp(name) && Number(text) === period;
    if (!isReplacing && unstamped.length === 0 && ![...this.rows].some(isCurrent))
      return { period, changes: [] };
    const stamps = unstamped.map((value) => this.row(this.stampName(value), String(period)));
    return { period: period + 1, changes: [...stamps, this.row(periodRow, String(period + 1))] };
  }

  /** False for a new database, and for one that only 1.0.0-rc.4 or earlier has led. */
  get hasParameters(): boolean {
    return this.rows.has(parametersRow);
  }

  storingParameters(): RowChange[] {
    return changed([this.row(parametersRow, "yes"), this.row(leaderRow, "")]);
  }

  /** The node whose options were in effect when the upgrade began, if they are not stored yet. */
  get formerLeader(): string | undefined {
    return this.rows.get(leaderRow);
  }

  expectingParameters(nodeId: string): RowChange[] {
    return this.formerLeader === undefined ? [this.row(leaderRow, nodeId)] : [];
  }

  get isRestored(): boolean {
    return this.rows.has(restoredRow) || this.starts.some((start) => this.isOfOriginal(start));
  }

  /** True until a node has recorded its start with the restored data. */
  get isFreshlyRestored(): boolean {
    return this.isRestored && this.starts.every((start) => this.isOfOriginal(start));
  }

  /** The starts of the original's nodes say nothing about a restored copy, whatever its id. */
  restoring(): RowChange[] {
    const starts = [...this.rows.keys()].filter(
      (name) => name.startsWith(startRows) || name.startsWith(latestRows) || name === leaderRow,
    );
    return [...starts.map((name) => this.row(name, "")), this.row(restoredRow, "yes")];
  }

  /** True if any node has ever loaded or saved an ACL file. */
  get hasFile(): boolean {
    return this.rows.has(fileRow);
  }

  private get ownFileRow(): string {
    return this.node.isMember ? `${fileRow} ${this.node.id}` : fileRow;
  }

  isNewestFile(text: string): boolean {
    return this.rows.get(fileRow) === this.hash(text);
  }

  /** True for the group's newest ACL file, and for the one that this node had before. */
  knowsFile(text: string): boolean {
    return this.isNewestFile(text) || this.rows.get(this.ownFileRow) === this.hash(text);
  }

  /** True if a 1.0.0-rc.4 node may have the newest file, and know it only from the group's row. */
  get needsNewestFile(): boolean {
    const newest = this.rows.get(fileRow);
    const isOfOther = (name: string) => name.startsWith(`${fileRow} `) && name !== this.ownFileRow;
    return (
      newest !== undefined &&
      [...this.rows].some(([name, digest]) => isOfOther(name) && digest !== newest)
    );
  }

  /** @param isNewest - False if the group may have a newer file than this node. */
  recordingFile(text: string, isNewest: boolean): RowChange[] {
    const names = new Set([this.ownFileRow, ...(isNewest ? [fileRow] : [])]);
    return changed([...names].map((name) => this.row(name, this.hash(text))));
  }
}

const isStamp = (name: string): boolean => name.startsWith(replacedRows);

const changed = (rows: RowChange[]): RowChange[] => rows.filter(({ from, to }) => from !== to);
