/**
 * Runs the search commands of this node's clients in a cluster with several groups. While the
 * groups are asked, the client waits through its `DiskWait`. It then repeats its command, which
 * finds their answers here.
 * @module
 */
import { failureIn } from "../../../audit/event.ts";
import { isStrongroomError, StrongroomError } from "../../../base/errors.ts";
import type { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { transactionRefused } from "../../../state/commands/errors.ts";
import { deletesDocuments } from "../../../state/commands/search/dropindex.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import type { HashSecret } from "../../../state/keyspace/pages/hash.ts";
import {
  notInTransaction,
  PartsNeeded,
  type Round,
  type SearchGroups,
} from "../../../state/search/api.ts";
import type { ClusterGroups } from "../../../storage/log/cluster-groups.ts";
import type { Client, LoginMethod, QueuedCommand } from "../../api/client-api.ts";
import type { DiskWait } from "../../api/disk-wait.ts";
import type { ReplicaEngine, WriteOutcome } from "../../api/engine-api.ts";
import type { LocalIndex } from "../local-index.ts";
import { Coordinator, type CoordinatorDeps } from "./coordinator.ts";
import { LocalGroup, type LocalGroupDeps } from "./local-group.ts";
import type { GroupCommand } from "./messages.ts";

export interface ClusterSearchDeps extends Omit<CoordinatorDeps, "databases">, LocalGroupDeps {
  /** Null if the cluster cannot have other groups. */
  readonly groups: ClusterGroups | null;
}

/** What the groups have answered to a client's current command. */
interface Outcome {
  /** See `DiskWait.commandNumber`. */
  readonly commandNumber: number;
  readonly rounds: readonly Round[];
  /** Null if there was none. */
  readonly error: unknown;
}

function errorReplyOf(error: unknown): unknown {
  if (!isStrongroomError(error)) return error;
  const prefix = error.code === "SEARCH_GROUP_UNAVAILABLE" ? "CLUSTERDOWN" : "TRYAGAIN";
  // A cluster client would repeat the command by itself, and might report that the index exists.
  const isRepeatable = error.code !== "SEARCH_CHANGE_UNCONFIRMED";
  return new CommandError(`${isRepeatable ? prefix : "ERR"} ${error.explain()}`);
}

export class ClusterSearch implements SearchGroups {
  /** Answers the calls of other nodes. */
  readonly local: LocalGroup;
  private readonly deps: ClusterSearchDeps;
  private readonly engine: () => ReplicaEngine;
  private readonly coordinator: Coordinator | null;
  private readonly outcomes = new WeakMap<DiskWait, Outcome>();
  /** The user and the login of the running read, and the outcome that it has been given. */
  private userName: string | null = null;
  private login: LoginMethod | undefined;
  private current: Outcome | null = null;

  constructor(
    deps: ClusterSearchDeps,
    engine: () => ReplicaEngine,
    indexNamed: (name: string) => LocalIndex | undefined,
  ) {
    this.deps = deps;
    this.engine = engine;
    this.local = new LocalGroup(deps, engine, indexNamed);
    this.coordinator = deps.groups && new Coordinator(deps, deps.groups);
  }

  get own(): number {
    return this.deps.groups?.own ?? 0;
  }

  get areSeveral(): boolean {
    const { groups } = this.deps;
    if (groups === null) return false;
    const hasOthers = groups.all.some(({ group }) => group !== groups.own);
    return hasOthers || this.engine().slots.table?.includes(0) === true;
  }

  has(number: number): boolean {
    return this.deps.groups?.all.some(({ group }) => group === number) === true;
  }

  get secret(): HashSecret {
    return this.deps.databases.resident.entries.secret;
  }

  /** Gives another group this group's definitions. @throws SLOTS_MOVE_FAILED */
  async shareDefinitions(target: number): Promise<void> {
    if (this.deps.databases.indexes.all.size === 0) return;
    await this.coordinator?.share([this.own, target]).catch((error) => {
      if (!isStrongroomError(error)) throw error;
      const detail = `the search indexes cannot be copied: ${error.detail}`;
      throw new StrongroomError("SLOTS_MOVE_FAILED", detail, { cause: error });
    });
  }

  /** Describes a client's user to the leaders of the groups. */
  private askerOf(
    userName: string | null,
    login: LoginMethod | undefined,
  ): Pick<GroupCommand, "userName" | "credentials"> {
    const user = userName === null ? undefined : this.engine().users.get(userName);
    if (user === undefined) return { userName, credentials: undefined };
    const { enabled, nopass, passwords } = user;
    const { passwordDigest = null, usesCertificate = false } = login ?? {};
    const credentials = { enabled, nopass, passwords, passwordDigest, usesCertificate };
    return { userName, credentials };
  }

  /** Removes and returns the outcome that belongs to the client's current command. */
  private take(wait: DiskWait | undefined): Outcome | null {
    if (wait === undefined) return null;
    const outcome = this.outcomes.get(wait);
    this.outcomes.delete(wait);
    return outcome?.commandNumber === wait.commandNumber() ? outcome : null;
  }

  beginRead(client: Client | null, wait: DiskWait | undefined): void {
    this.userName = client?.userName ?? null;
    this.login = client?.session;
    this.current = this.take(wait);
  }

  rounds(): readonly Round[] {
    if (this.current === null) return [];
    if (this.current.error !== null) throw this.current.error;
    return this.current.rounds;
  }

  /** Ends an attempt of a read. @returns true if it waits for parts from the groups. */
  postpones(error: unknown, wait: DiskWait | undefined): boolean {
    const { coordinator, userName, login } = this;
    const earlier = this.current?.rounds ?? [];
    this.current = null;
    if (!(error instanceof PartsNeeded) || wait === undefined || coordinator === null) return false;
    const parts = earlier.flatMap((round) => round.parts);
    const usedBytes = parts.reduce((sum, { length }) => sum + length, 0);
    const request = { ...error.request, ...this.askerOf(userName, login) };
    const gathered = coordinator.gather(request, usedBytes);
    this.park(
      wait,
      gathered.then((round) => [...earlier, round]),
    );
    return true;
  }

  private park(wait: DiskWait, work: Promise<readonly Round[]>): void {
    const commandNumber = wait.commandNumber();
    const finish = (rounds: readonly Round[], error: unknown): void => {
      this.outcomes.set(wait, { commandNumber, rounds, error });
      wait.isWaiting = false;
      wait.resume();
    };
    wait.isWaiting = true;
    work.then(
      (rounds) => finish(rounds, null),
      (error) => finish([], errorReplyOf(error)),
    );
  }

  /**
   * Takes over a change of the definitions if several groups share them. The arguments are those
   * of `Engine.write`.
   * @returns null if this group makes the change alone.
   * @throws CommandError if the change has failed.
   */
  startChange(
    client: Client,
    spec: CommandSpec,
    db: number,
    args: Args,
    wait?: DiskWait,
  ): WriteOutcome | null {
    const { coordinator } = this;
    if (coordinator === null) return null;
    const outcome = this.take(wait);
    if (outcome !== null) {
      if (outcome.error !== null) throw outcome.error;
      client.reply.ok();
      client.completed(1);
      return "answered";
    }
    if (!this.areSeveral) return null;
    if (wait === undefined) throw new CommandError(`ERR ${notInTransaction}`);
    const words = Array.from({ length: args.count }, (_, n) => Buffer.from(args.bytes(n)));
    const command = {
      command: spec.name,
      args: words,
      db,
      ...this.askerOf(client.userName ?? null, client.session),
    };
    const request = { ...command, index: null, dialect: 0, detail: null };
    const isDeleting = deletesDocuments(spec, args);
    const changed = coordinator.change(request, isDeleting);
    if (spec.audited !== undefined) audit(client, spec, isDeleting, changed);
    this.park(
      wait,
      changed.then(() => []),
    );
    return "waiting";
  }

  /** @throws CommandError if the transaction would change the definitions in this group alone. */
  admitTransaction(commands: readonly Pick<QueuedCommand, "spec">[]): void {
    if (commands.some(({ spec }) => spec?.changesIndexes) && this.areSeveral)
      throw new CommandError(transactionRefused + notInTransaction);
  }
}

/** Records the command on the client's own node, since only that node knows the client. */
function audit(client: Client, { name }: CommandSpec, isDeleting: boolean, done: Promise<void>) {
  const record = (error: string | null): void => {
    const detail = isDeleting ? { detail: { deletesDocuments: true } } : {};
    client.audited?.({ event: "command", what: name, ...failureIn(error), ...detail });
  };
  done.then(
    () => record(null),
    (error) => record((errorReplyOf(error) as Error).message),
  );
}
