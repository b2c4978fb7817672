/**
 * Blocks a command for a user whose requests have crashed nodes of the group twice within an hour,
 * in a log entry or outside of one. Without the block, one client could keep a node down. The
 * blocks are rows beside the ACL users, which all replicas share.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import {
  endWaitCode,
  evictCode,
  expireCode,
  expireFieldsCode,
  transactionCode,
} from "../../formats/codec/batch.ts";
import { listedCommands } from "../../state/acl/catalog.ts";
import { defaultName } from "../../state/acl/user.ts";
import { userRules } from "../../state/commands/server/user-rules.ts";
import { codeToSpec } from "../../state/commands/table.ts";
import type { RowChange, StoredRows } from "../../state/keyspace/stored-rows.ts";
import { blockRowName, blockRows, liftedRow } from "../../stored-settings/blocked-commands.ts";
import { type CommandIdentity, commandId, isOfClient, nameTag } from "../api/activity.ts";
import { ownUser, userTag } from "../api/user-tag.ts";
import type { ActivityFile } from "../files/activity-file.ts";
import { writeRows } from "../propose/own-write.ts";
import type { Proposer } from "../propose/proposer.ts";

/** A crash is forgotten this long after it happened or after the resulting block ended. */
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

/** The name of the command with this `commandId`. */
export function commandName(id: number): string {
  const command = codeToSpec(id) ?? listedCommands.find(({ name }) => nameTag(name) === id);
  return command?.name ?? ownCommands[id] ?? "unknown";
}

/** A row's value is `crashes untilMs`. After the first crash, `untilMs` is the time of that one. */
interface Block {
  readonly crashes: number;
  readonly untilMs: number;
}

function parse(text = "0 0"): Block {
  const [crashes, untilMs] = text.split(" ").map(Number);
  return { crashes, untilMs };
}

const durationOf = (crashes: number): number =>
  crashes < 2 ? 0 : Math.min(firstBlockMs * 2 ** (crashes - 2), blockMsMax);

/** True if the crash at this time is the last one that the block has counted. */
const endsWith = ({ crashes, untilMs }: Block, atMs: number): boolean =>
  untilMs === atMs + durationOf(crashes);

function afterCrash(block: Block, atMs: number): Block {
  const crashes = atMs - block.untilMs > memoryMs ? 1 : block.crashes + 1;
  return { crashes, untilMs: atMs + durationOf(crashes) };
}

interface BlocksNode {
  readonly clock: Pick<Clock, "nowMs">;
  readonly activityFile: Pick<ActivityFile, "crashes">;
}

export class CommandBlocks {
  private readonly rows: StoredRows;
  private readonly proposer: Proposer;
  private readonly node: BlocksNode;
  /** By the name of the row. They include this node's crashes that the rows do not have yet. */
  private blocks = new Map<string, Block>();
  /** The end of the last block, or 0 once it has passed. */
  private lastEndMs = 0;
  /** The state from which `blocks` was computed. */
  private seen: { version: number; crashes: unknown } = { version: -1, crashes: null };

  constructor(rows: StoredRows, proposer: Proposer, node: BlocksNode) {
    this.rows = rows;
    this.proposer = proposer;
    this.node = node;
  }

  /** False if no command is blocked. The check is cheap enough to run for every command. */
  get mayBlock(): boolean {
    const { seen, node } = this;
    if (seen.version !== this.rows.version || seen.crashes !== node.activityFile.crashes)
      this.refresh();
    if (this.lastEndMs !== 0 && node.clock.nowMs() >= this.lastEndMs) this.lastEndMs = 0;
    return this.lastEndMs !== 0;
  }

  private refresh(): void {
    const { crashes } = this.node.activityFile;
    this.blocks = new Map(this.stored.map(([name, text]) => [name, parse(text)]));
    for (const { kind, subject, user: tag, atMs } of crashes) {
      const user = isOfClient(kind) ? this.userOf(tag) : null;
      if (user === null || atMs <= this.liftedAtMs) continue;
      const name = blockRowName(user, subject);
      const block = this.blocks.get(name) ?? parse();
      if (!endsWith(block, atMs)) this.blocks.set(name, afterCrash(block, atMs));
    }
    this.lastEndMs = Math.max(0, ...this.blocks.values().map(({ untilMs }) => untilMs));
    this.seen = { version: this.rows.version, crashes };
  }

  private get stored(): [name: string, text: string][] {
    const { all } = this.rows;
    const names = [...all.keys()].filter((name) => name.startsWith(blockRows));
    return names.map((name) => [name, all.get(name) as string]);
  }

  /** The time of the last ACL UNBLOCK without a user name, in ms since 1970, or 0. */
  get liftedAtMs(): number {
    return Number(this.rows.all.get(liftedRow) ?? 0);
  }

  /** Returns the error if the command with this `commandId` is blocked for this user, or null. */
  refusalOf(id: number, user = ownUser): StrongroomError | null {
    const block = this.mayBlock ? this.blocks.get(blockRowName(user, id)) : undefined;
    if (block === undefined) return null;
    const seconds = Math.ceil((block.untilMs - this.node.clock.nowMs()) / 1000);
    if (block.crashes < 2 || seconds <= 0) return null;
    return new StrongroomError("COMMAND_BLOCKED", `${commandName(id)}, for another ${seconds} s`);
  }

  /** Like `refusalOf`, for work outside the log. The node's own work has no user. */
  refusalFor(command: CommandIdentity, user: string | undefined): StrongroomError | null {
    return user !== undefined && this.mayBlock ? this.refusalOf(commandId(command), user) : null;
  }

  /** Returns the user with this tag, or null if the tag is unknown. */
  userOf(tag: number): string | null {
    const names = [ownUser, defaultName, ...this.rows.all.keys()];
    return names.find((name) => userTag(name) === tag) ?? null;
  }

  /** True if this node has applied the changes of `counting` with the same arguments. */
  hasCounted(id: number, user: string, atMs: number): boolean {
    return endsWith(parse(this.rows.all.get(blockRowName(user, id))), atMs);
  }

  /** The changes that record a crash and discard old ones, and the block that results, or 0. */
  counting(id: number, user: string, atMs: number): { changes: RowChange[]; blockMs: number } {
    const name = blockRowName(user, id);
    const from = this.rows.all.get(name);
    const { crashes, untilMs } = afterCrash(parse(from), atMs);
    const forgotten = this.stored
      .filter(([other, text]) => other !== name && atMs - parse(text).untilMs > memoryMs)
      .map(([other, text]) => ({ name: other, from: text, to: "" }));
    const counted = { name, from: from ?? "", to: `${crashes} ${untilMs}` };
    return { changes: [counted, ...forgotten], blockMs: durationOf(crashes) };
  }

  /**
   * Records a dropped entry.
   * @returns the duration of the resulting block in milliseconds, or 0 if there is none.
   * @throws CommandError if the node does not accept writes.
   */
  async countDrop(code: number, user: string): Promise<number> {
    const { changes, blockMs } = this.counting(code, user, Math.floor(this.node.clock.nowMs()));
    return (await writeRows(this.proposer, userRules, changes)) ? blockMs : 0;
  }
}
