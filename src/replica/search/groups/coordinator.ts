/**
 * Sends a search command to the leaders of the groups, and checks that their answers fit together.
 * Hazard: this node's view of the groups may be stale, and slots or definitions may change while
 * the leaders answer. So the answers count only if they cover each hash slot exactly once, and rest
 * on the same definition. Otherwise the command is retried for a few seconds, and then fails. See
 * docs/design/search.md#several-groups.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import { exponentialBackoff, type RetryPorts, retry } from "../../../base/retry.ts";
import { parseSlots, slotCount } from "../../../base/slots.ts";
import { TurnQueue } from "../../../base/turn-queue.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import type { TextRows } from "../../../state/keyspace/stored-rows.ts";
import type { Round } from "../../../state/search/api.ts";
import { PartTooLarge } from "../../../state/search/query/parts.ts";
import { IndexCatalog } from "../../../state/search/schema/catalog.ts";
import type { ClusterGroups } from "../../../storage/log/cluster-groups.ts";
import type { StateView } from "../../api/replica-state.ts";
import type { PeerCall } from "../../peers/peer-call.ts";
import type { Peers } from "../../peers/peers.ts";
import {
  adoptCall,
  changeCall,
  cursorCall,
  deleteCall,
  partCall,
  rowsCall,
  stampCall,
} from "./calls.ts";
import { isNewer } from "./definitions.ts";
import type { GroupAnswer, GroupCommand } from "./messages.ts";

export interface CoordinatorDeps extends Required<RetryPorts> {
  readonly peers: Peers;
  readonly databases: { readonly indexes: TextRows };
  readonly state: StateView;
}

type ClientCommand = Omit<GroupCommand, "bytesMax">;

/** The time for which a command is retried. A failover usually takes less than 3 seconds. */
const retryMsMax = 5000;
const backoff = exponentialBackoff(5, 250);
/**
 * Any number of commands may gather parts of up to this size from each group. Commands with larger
 * parts take turns, so that their memory does not grow with the number of clients.
 */
const smallPartBytesMax = 1 << 20;
/** The total size of the parts that one command may gather. */
const gatheredBytesMax = 64 << 20;

const tooLarge = new PartTooLarge().message;
const differ = (detail: string): Error => new StrongroomError("SEARCH_GROUPS_DIFFER", detail);

function failAt(group: number, code: StrongroomError["code"]): (error: unknown) => never {
  return (error) => {
    if (!isStrongroomError(error)) throw error;
    throw new StrongroomError(code, `group ${group}: ${error.message}`, { cause: error });
  };
}

export class Coordinator {
  private readonly deps: CoordinatorDeps;
  private readonly groups: ClusterGroups;
  private readonly largeCommands = new TurnQueue();
  /** The slots of the last answers that covered each slot once. */
  private lastCover = "";

  constructor(deps: CoordinatorDeps, groups: ClusterGroups) {
    this.deps = deps;
    this.groups = groups;
  }

  /** The numbers of this node's group and of the others that pass the test, in order. */
  private numbers(test: (slots: Uint8Array) => boolean = () => true): number[] {
    const { all, own } = this.groups;
    const others = all.filter(({ group, slots }) => group !== own && test(slots));
    return [own, ...others.map(({ group }) => group)].sort((one, other) => one - other);
  }

  /** A query does not depend on a group without slots, which may be just starting or leaving. */
  private get withSlots(): number[] {
    return this.numbers((slots) => slots.includes(1));
  }

  /**
   * Gathers the parts of a read.
   * @param usedBytes - The size of the parts that the command has gathered before.
   * @throws CommandError from a group; SEARCH_GROUP_UNAVAILABLE; SEARCH_GROUPS_DIFFER.
   */
  async gather(request: ClientCommand, usedBytes: number): Promise<Round> {
    const gather = async (bytesMax: number): Promise<Round> => {
      const command = { ...request, bytesMax };
      const answers = await this.answersTo(command);
      return { request, parts: answers.map(({ part }) => part), basis: answers[0].basis };
    };
    const bytesLeft = gatheredBytesMax - usedBytes;
    // The cursor's own node takes a turn if the page is large.
    if (request.group !== undefined) return gather(bytesLeft);
    const share = Math.floor(bytesLeft / this.withSlots.length);
    try {
      return await gather(Math.min(share, smallPartBytesMax));
    } catch (error) {
      const isLarge = error instanceof CommandError && error.message === tooLarge;
      if (!isLarge || share <= smallPartBytesMax) throw error;
      return this.largeCommands.run(() => gather(share));
    }
  }

  private async answersTo(command: GroupCommand): Promise<GroupAnswer[]> {
    const { group } = command;
    if (group === undefined)
      return this.retrying(() => this.ask(this.withSlots, partCall, command));
    const sent = this.deps.peers.atGroup(group, cursorCall, command);
    return unlessRefused([await sent.catch(failAt(group, "SEARCH_GROUP_UNAVAILABLE"))]);
  }

  /**
   * Changes the definitions. All groups check the command, the one with the lowest number applies
   * it, and the others then adopt its definitions.
   * @throws the errors of `gather`; SEARCH_CHANGE_UNCONFIRMED.
   */
  async change(request: ClientCommand, deletesDocuments: boolean): Promise<void> {
    const command = { ...request, bytesMax: smallPartBytesMax };
    await this.groups.refresh();
    const groups = await this.retrying(async () => {
      const all = this.numbers();
      await this.share(all);
      await this.ask(all, partCall, command);
      return all;
    });
    if (deletesDocuments) await this.retrying(() => this.ask(this.withSlots, deleteCall, command));
    const [first] = groups;
    const sent = this.deps.peers.atGroup(first, changeCall, command);
    const refusal = await sent.catch(failAt(first, "SEARCH_CHANGE_UNCONFIRMED"));
    if (refusal !== null) throw new CommandError(refusal);
    await this.retrying(() => this.share(this.numbers())).catch((error) => {
      if (!isStrongroomError(error)) throw error;
      throw new StrongroomError("SEARCH_CHANGE_UNCONFIRMED", error.detail, { cause: error });
    });
  }

  /** Gives each of these groups the newest definitions that any of them has. It tries once. */
  async share(groups: readonly number[]): Promise<void> {
    const stamps = await Promise.all(groups.map((group) => this.send(group, stampCall, undefined)));
    const newest = stamps.reduce((best, stamp) => (isNewer(stamp, best) ? stamp : best));
    const behind = groups.filter((_, n) => isNewer(newest, stamps[n]));
    if (behind.length === 0) return;
    const rows = await this.send(groups[stamps.indexOf(newest)], rowsCall, undefined);
    await Promise.all(behind.map((group) => this.send(group, adoptCall, rows)));
  }

  /** Makes one attempt to get matching answers. */
  private async ask(
    groups: readonly number[],
    call: typeof partCall,
    command: GroupCommand,
  ): Promise<GroupAnswer[]> {
    const answers = await Promise.all(groups.map((group) => this.send(group, call, command)));
    // This node merges the parts with its own copy of the definition, even if it is a follower.
    const own = new IndexCatalog(this.deps.databases.indexes).basisOf(command.index);
    if (answers.some((answer) => answer.basis !== own && !isSyntaxError(answer))) {
      await this.share(groups);
      throw differ("their definitions differ");
    }
    unlessRefused(answers);
    this.requireCover(answers);
    return answers;
  }

  private requireCover(answers: readonly GroupAnswer[]): void {
    const cover = answers.map(({ slots }) => slots).join(" ");
    if (cover === this.lastCover) return;
    const tables = answers.map(({ slots }) => parseSlots(slots));
    for (let slot = 0; slot < slotCount; slot++) {
      let owners = 0;
      for (const table of tables) owners += table[slot];
      if (owners !== 1) throw differ(`${owners} groups have answered for slot ${slot}`);
    }
    this.lastCover = cover;
  }

  private send<Request, Result>(
    group: number,
    call: PeerCall<never, Request, Result>,
    request: Request,
  ): Promise<Result> {
    const sent = this.deps.peers.atGroup<Request, Result>(group, call, request, { waitMs: 0 });
    return sent.catch(failAt(group, "SEARCH_GROUP_UNAVAILABLE"));
  }

  /** Retries the whole attempt, because the groups to ask may have changed along with a leader. */
  private retrying<Result>(attempt: () => Promise<Result>): Promise<Result> {
    const policy: Parameters<typeof retry>[1] = {
      backoff,
      retryIf: (error, { failingMs }) =>
        isStrongroomError(error) && failingMs < retryMsMax && !this.deps.state.isStopping,
      onRetry: () => void this.groups.refresh(),
    };
    return retry(this.deps, policy, attempt);
  }
}

/**
 * During an upgrade, a group may not know an option that this node has accepted. It then answers
 * without looking at its definitions, and another attempt would not help.
 */
function isSyntaxError({ slots, basis, error }: GroupAnswer): boolean {
  const isTemporary = /^(CLUSTERDOWN|TRYAGAIN|LOADING) |\[[A-Z_]+\]/.test(error ?? "");
  return error !== null && slots === "none" && basis === "" && !isTemporary;
}

/** @throws CommandError with the first error reply. */
function unlessRefused(answers: GroupAnswer[]): GroupAnswer[] {
  for (const { error } of answers) if (error !== null) throw new CommandError(error);
  return answers;
}
