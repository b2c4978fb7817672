/**
 * What the database remembers about configuration files: the options that each node has last read
 * or written, and the grants that have been revoked, each with who has revoked it. Neither has a
 * time. Both are rows beside the users, so they are encrypted, replicated, and change together with
 * the settings. See `startup/plan.ts` for the rule.
 * @module
 */

import { defaultName, type Sha256, type User } from "../state/acl/user.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import {
  enabledState,
  type Grant,
  grantsBeyond,
  isRiskier,
  loginGrant,
  passwordSetting,
  permissionGrant,
  userSetting,
} from "./grants.ts";
import type { Rows } from "./rows.ts";

/** Each of these parts of a configuration has its own record, because it may be absent. */
export type OptionSet = "password" | "users" | "parameters";

export interface OptionRecord {
  /** Digests of the options, by the name of the setting. */
  readonly options: ReadonlyMap<string, string>;
  /** The options with which the node has joined, and that have never been in effect. */
  readonly idle?: ReadonlySet<string>;
  /** The text of the ACL file. Only its digest is stored. */
  readonly text?: string;
  /** True if the users come from `user` lines, whose removal is an edit. */
  readonly isInline?: boolean;
}

/** Prefix for an `OptionSet` and a node's id. Such a row contains an `OptionRecord` as JSON. */
const recordRows = "start with ";
/**
 * Prefix for the digest of a grant. Such a row contains `byCommand`, or "file" and the id of the
 * node whose file has revoked the grant. For a user without a line, a number follows `byCommand`.
 */
const revokedRows = "revoked ";
const byCommand = "command";
/** Counts the revocations of users without a line, whom a secret manager deletes all day. */
const countRow = "revocation count";
const numberedMax = 10_000;
const forgetEvery = 1000;
/** Prefix for the digest of a user's name. It exists once a command has changed the permissions. */
const commandRows = "permissions by command ";
/** Exists once a node has stored its parameters. Until then, a missing one is unknown. */
const parametersRow = "parameters stored";
const restoredRow = "was restored";
/** With a space and a node's id, the digest of its ACL file. */
const fileRow = "acl file";
/** These rows of earlier releases are only read. */
const formerRevokedRows = "replaced value ";
const formerPasswordsRow = "replaced passwords";

/** True for the rows that describe the nodes of one group, as opposed to its settings. */
export const isRowOfNodes = (name: string): boolean =>
  [recordRows, `${fileRow} `, restoredRow].some((prefix) => name.startsWith(prefix));

/** What one write changes. */
interface SettingChanges {
  /** `before` has each state that was in effect, with the stored one last. */
  readonly users: readonly Change<readonly (User | undefined)[], User | null>[];
  readonly parameters: readonly Change<string | undefined, string | null>[];
  /** True if the changes come from this node's files, which may later take them back. */
  readonly isEdit: boolean;
}

interface Change<Before, After> {
  readonly name: string;
  readonly before: Before;
  readonly after: After;
}

type Row = readonly [name: string, text: string];

export class SettingHistory {
  /** Set at startup. A library has its own id, because its options are not those of `serve`. */
  nodeId = "";
  private readonly rows: Rows;
  private readonly host: { readonly sha256: Sha256 };
  /** The last result of `usersWithLines`, and the records that it has parsed. */
  private lines = { records: [] as readonly string[], settings: new Set<string>() };

  constructor(rows: Rows, host: SettingHistory["host"]) {
    this.rows = rows;
    this.host = host;
  }

  /** If a row is named twice, the later text counts. */
  private changes(rows: Iterable<Row>): RowChange[] {
    const all = [...new Map(rows)].map(([name, to]) => this.rows.change(name, to));
    return all.filter(({ from, to }) => from !== to);
  }

  private rowsWith(prefix: string): Row[] {
    return this.rows.namesWith(prefix).map((name) => [name, this.rows.get(name)]);
  }

  private hash(text: string): string {
    return this.host.sha256(Buffer.from(text, "latin1")).toString("hex");
  }

  /** 96 bits in hexadecimal. */
  digestOf(text: string): string {
    return this.hash(text).slice(0, 24);
  }

  private rowOf([setting, value]: Grant, prefix = revokedRows): string {
    return prefix + this.digestOf(`${setting}\n${value}`);
  }

  private get ownFile(): string {
    return `file ${this.nodeId}`;
  }

  /** True if this node's files must not bring the grant back. They may undo their own edits. */
  isRevoked(grant: Grant): boolean {
    const author = this.rows.get(this.rowOf(grant));
    if (author !== "") return author !== this.ownFile;
    const [setting, value] = grant;
    if (setting === passwordSetting && this.rows.get(formerPasswordsRow).includes(value))
      return true;
    return this.rows.all.has(this.rowOf(grant, formerRevokedRows));
  }

  /** Whose file has revoked the grant, and may therefore take that back. Null if none has. */
  revokingFile(grant: Grant): "own" | "other" | null {
    const author = this.rows.get(this.rowOf(grant));
    if (author === this.ownFile) return "own";
    return author.startsWith("file ") ? "other" : null;
  }

  /** True if a command has ever changed the permissions of the line's user. */
  hasCommandFor(line: User): boolean {
    const wholeLine = this.rowOf([userSetting(line.name), String(line)], formerRevokedRows);
    return [commandRows + this.digestOf(line.name), wholeLine].some((row) =>
      this.rows.all.has(row),
    );
  }

  /** The settings of the users that have a line in the files of some node. */
  private get usersWithLines(): ReadonlySet<string> {
    const records = this.rowsWith(`${recordRows}users `).map(([, text]) => text);
    const known = this.lines.records;
    if (records.length !== known.length || records.some((text, n) => text !== known[n])) {
      const settings = new Set(records.flatMap((text) => [...parse(text).options.keys()]));
      this.lines = { records, settings };
    }
    return this.lines.settings;
  }

  /** The changes that record the grants that one write ends, and forget those that it gives. */
  revoking({ users, parameters, isEdit }: SettingChanges): RowChange[] {
    const author = isEdit ? this.ownFile : byCommand;
    const rows: Row[] = [];
    const numbered: Grant[] = [];
    for (const { name, before, after } of parameters) {
      if (after !== null && after !== before) rows.push([this.rowOf([name, after]), ""]);
      if (before !== undefined && isRiskier(name, before, after ?? ""))
        rows.push([this.rowOf([name, before]), author]);
    }
    const { usersWithLines } = this;
    for (const { name, before, after } of users) {
      for (const grant of grantsBeyond(after, before.at(-1))) rows.push([this.rowOf(grant), ""]);
      const ended = before.flatMap((one) => grantsBeyond(one, after));
      const [was, is] = [before.at(-1), after].map((one) => one && String(permissionGrant(one)));
      if (after === null || (!isEdit && was !== is))
        rows.push([commandRows + this.digestOf(name), after === null ? "" : "yes"]);
      // A file that has disabled the user must not be able to undo its deletion.
      if (after === null && !isEdit) ended.push(loginGrant(name, enabledState));
      // An edit that leaves the user in place comes from a line, which may not be recorded yet.
      const hasLine = usersWithLines.has(userSetting(name)) || (isEdit && after !== null);
      const isLasting = name === defaultName || hasLine;
      for (const grant of ended) {
        if (isLasting) rows.push([this.rowOf(grant), author]);
        else numbered.push(grant);
      }
    }
    return this.changes([...this.numbering(numbered), ...rows]);
  }

  /** The rows that record revocations of which only the newest are kept. */
  private numbering(grants: readonly Grant[]): Row[] {
    if (grants.length === 0) return [];
    const before = Number(this.rows.get(countRow));
    const count = before + grants.length;
    const isDue = Math.floor(before / forgetEvery) < Math.floor(count / forgetEvery);
    const isOld = ([, text]: Row): boolean =>
      text.startsWith(`${byCommand} `) &&
      Number(text.slice(byCommand.length)) <= before - numberedMax;
    return [
      ...(isDue ? this.rowsWith(revokedRows).filter(isOld).map(removal) : []),
      ...grants.map((grant): Row => [this.rowOf(grant), `${byCommand} ${count}`]),
      [countRow, String(count)],
    ];
  }

  /** What this node has last read from, or written to, its files. */
  record(set: OptionSet): OptionRecord | null {
    const text = this.rows.get(`${recordRows}${set} ${this.nodeId}`);
    return text === "" ? null : parse(text);
  }

  /** True if any node has a record. */
  hasRecord(set: OptionSet): boolean {
    return this.rowsWith(`${recordRows}${set} `).length > 0;
  }

  /** The changes that replace this node's record. */
  recording(set: OptionSet, { options, idle, text, isInline }: OptionRecord): RowChange[] {
    const json = JSON.stringify({ options: [...options], overruled: [...(idle ?? [])], isInline });
    const rows = new Map([[`${recordRows}${set} ${this.nodeId}`, json]]);
    if (set === "parameters") rows.set(parametersRow, "yes");
    if (text !== undefined) rows.set(`${fileRow} ${this.nodeId}`, this.hash(text));
    return this.changes(rows);
  }

  /** The changes that remove one option from this node's record. */
  forgetting(set: OptionSet, name: string): RowChange[] {
    const record = this.record(set);
    if (!record?.options.has(name)) return [];
    const options = new Map([...record.options].filter(([one]) => one !== name));
    return this.recording(set, { ...record, options });
  }

  /** False for a new database, and for data that was written without a history of settings. */
  get hasParameters(): boolean {
    return this.rows.all.has(parametersRow);
  }

  get hasFile(): boolean {
    return this.rowsWith(fileRow).length > 0;
  }

  /** True for an ACL file that some node has had last, so that it has no edits. */
  knowsFile(text: string): boolean {
    const digest = this.hash(text);
    return this.rowsWith(fileRow).some(([, known]) => known === digest);
  }

  get isRestored(): boolean {
    return this.rows.all.has(restoredRow);
  }

  /**
   * A restored copy has other nodes than the original, whatever their ids.
   * @param last - The rows at the end of the backup, whose revocations the copy takes over.
   * @param ended - The grants that the restore removes. Earlier releases have not recorded all.
   */
  restoring(last = this.rows.all, ended: readonly Grant[] = []): RowChange[] {
    const changes = this.changes([
      ...this.rowsWith(recordRows).map(removal),
      // An intruder may have given a grant again, so the revocations of both times count.
      ...[...this.rowsWith(revokedRows), ...last]
        .filter(([name]) => name.startsWith(revokedRows))
        .map(([name, text]): Row => [name, text.startsWith(byCommand) ? text : byCommand]),
      ...[...last].filter(([name]) =>
        [commandRows, formerRevokedRows, formerPasswordsRow].some((one) => name.startsWith(one)),
      ),
      ...ended.map((grant) => [this.rowOf(grant), byCommand] as const),
      [countRow, last.get(countRow) ?? ""],
    ]);
    // This row is written even if it exists, because a write must not be empty.
    return [...changes, this.rows.change(restoredRow, "yes")];
  }
}

const removal = ([name]: Row): Row => [name, ""];

/** An older record has `known`, which lists the lines that were written as well as read. */
function parse(text: string): OptionRecord {
  const { options, known = [], overruled, isInline } = JSON.parse(text);
  const written = known.filter(([name]: [string]) => name !== passwordSetting);
  return {
    options: new Map(written.length > 0 ? written : options),
    idle: new Set(overruled),
    isInline,
  };
}
