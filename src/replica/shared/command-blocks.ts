/**
 * Blocks a command for a user whose requests have made the group drop log entries twice within an
 * hour. Each drop costs a restart, so without the block one client could keep a node down. The
 * blocks are rows beside the ACL users, which all replicas share.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import {
  endWaitCode,
  evictCode,
  expireCode,
  expireFieldsCode,
  transactionCode,
} from "../../formats/codec/batch.ts";
import { blockRowName, blockRows, defaultName } from "../../state/acl/directory.ts";
import { userRules } from "../../state/commands/server/user-rules.ts";
import { codeToSpec } from "../../state/commands/table.ts";
import type { StoredRows } from "../../state/keyspace/stored-rows.ts";
import { ownUser, userTag } from "../api/user-tag.ts";
import { writeRows } from "../propose/own-write.ts";
import type { Proposer } from "../propose/proposer.ts";

/** A drop is forgotten this long after it happened or after the resulting block ended. */
const memoryMs = 3_600_000;
const firstBlockMs = 600_000;
const blockMsMax = 86_400_000;

const ownCommands: Readonly<Record<number, string>> = {
  [transactionCode]: "exec",
  [expireCode]: "active expiry",
  [expireFieldsCode]: "active expiry of fields",
  [evictCode]: "eviction",
  [endWaitCode]: "end of blocking commands",
};

/** The name of the command with this log code. */
export function commandName(code: number): string {
  return codeToSpec(code)?.name ?? ownCommands[code] ?? "unknown";
}

/** A row's value is `drops untilMs`. After the first drop, `untilMs` is the time of that drop. */
function parse(text = "0 0"): { drops: number; untilMs: number } {
  const [drops, untilMs] = text.split(" ").map(Number);
  return { drops, untilMs };
}

export class CommandBlocks {
  private readonly rows: StoredRows;
  private readonly proposer: Proposer;
  private readonly nowMs: () => number;
  /** The end of the last block, as of this version of the rows, or 0 once it has passed. */
  private lastEndMs = 0;
  private version = -1;

  constructor(rows: StoredRows, proposer: Proposer, nowMs: () => number) {
    this.rows = rows;
    this.proposer = proposer;
    this.nowMs = nowMs;
  }

  /** False if no command is blocked. The check is cheap enough to run for every write. */
  get mayBlock(): boolean {
    if (this.version !== this.rows.version) {
      this.version = this.rows.version;
      this.lastEndMs = Math.max(0, ...this.stored.map(([, text]) => parse(text).untilMs));
    }
    if (this.lastEndMs !== 0 && this.nowMs() >= this.lastEndMs) this.lastEndMs = 0;
    return this.lastEndMs !== 0;
  }

  private get stored(): [name: string, text: string][] {
    return [...this.rows.all].filter(([name]) => name.startsWith(blockRows));
  }

  /** Returns the error if this command is blocked for this user, otherwise null. */
  refusalOf(code: number, user = ownUser): StrongroomError | null {
    if (!this.mayBlock) return null;
    const { drops, untilMs } = parse(this.rows.all.get(blockRowName(user, code)));
    const seconds = Math.ceil((untilMs - this.nowMs()) / 1000);
    if (drops < 2 || seconds <= 0) return null;
    return new StrongroomError("COMMAND_BLOCKED", `${commandName(code)}, for another ${seconds} s`);
  }

  /** Returns the user with this tag, or null if the tag is unknown. */
  userOf(tag: number): string | null {
    const names = [ownUser, defaultName, ...this.rows.all.keys()];
    return names.find((name) => userTag(name) === tag) ?? null;
  }

  /**
   * Records a drop, and discards old ones.
   * @returns the duration of the resulting block in milliseconds, or 0 if there is none.
   * @throws CommandError if the node does not accept writes.
   */
  async countDrop(code: number, user: string): Promise<number> {
    const nowMs = this.nowMs();
    const name = blockRowName(user, code);
    const isOld = (text?: string): boolean => nowMs - parse(text).untilMs > memoryMs;
    const from = this.rows.all.get(name);
    const drops = isOld(from) ? 1 : parse(from).drops + 1;
    const blockMs = drops < 2 ? 0 : Math.min(firstBlockMs * 2 ** (drops - 2), blockMsMax);
    const forgotten = this.stored
      .filter(([other, text]) => other !== name && isOld(text))
      .map(([other, text]) => ({ name: other, from: text, to: "" }));
    const counted = { name, from: from ?? "", to: `${drops} ${Math.floor(nowMs + blockMs)}` };
    return (await writeRows(this.proposer, userRules, [counted, ...forgotten])) ? blockMs : 0;
  }
}
