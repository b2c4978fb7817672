/**
 * Answers the search calls of other nodes on the leader of this group. The commands run through the
 * engine, so they wait for the disk and for their index just as a client's commands do.
 *
 * Hazards: users do not migrate between groups, so the asking node's check of the user is not
 * enough. During a slot migration two groups have the same keys, so an answer must cover exactly
 * the slots that it reports, and both are determined in the same tick.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { refusalOf } from "../../../state/acl/refusal.ts";
import type { User } from "../../../state/acl/user.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { runPart, searchCommandNamed } from "../../../state/commands/search/define.ts";
import { checkForDeletion } from "../../../state/commands/search/dropindex.ts";
import type { Databases } from "../../../state/keyspace/databases.ts";
import { CommandError } from "../../../state/keyspace/errors.ts";
import { leftoverRow, SlotState } from "../../../state/keyspace/slots/state.ts";
import { discardReply } from "../../../state/machine/discard.ts";
import { IndexCatalog } from "../../../state/search/schema/catalog.ts";
import { type CallOptions, call, errorIn } from "../../api/call.ts";
import type { ReplicaEngine } from "../../api/engine-api.ts";
import { deleteDocuments, type Listing, listingOf } from "../document-deletion.ts";
import type { LocalIndex } from "../local-index.ts";
import { type DefinitionsDeps, GroupDefinitions } from "./definitions.ts";
import type { Credentials, GroupAnswer, GroupCommand } from "./messages.ts";

export interface LocalGroupDeps extends DefinitionsDeps {
  readonly databases: Databases;
  readonly machine: { readonly appliedIndex: number };
}

interface Ownership {
  /** The group's slots as text. */
  readonly slots: string;
  /** See `IndexView.ownedSlots`. */
  readonly ownedSlots: Uint8Array | null;
}

const noPart = Buffer.alloc(0);

export class LocalGroup {
  readonly definitions: GroupDefinitions;
  private readonly deps: LocalGroupDeps;
  private readonly engine: () => ReplicaEngine;
  private readonly indexNamed: (name: string) => LocalIndex | undefined;
  /** The engine replaces its table whenever a row of the slots changes. */
  private known: (Ownership & { readonly table: Uint8Array | null }) | null = null;

  constructor(
    deps: LocalGroupDeps,
    engine: () => ReplicaEngine,
    indexNamed: (name: string) => LocalIndex | undefined,
  ) {
    this.deps = deps;
    this.engine = engine;
    this.indexNamed = indexNamed;
    this.definitions = new GroupDefinitions(deps, engine);
  }

  private get ownership(): Ownership {
    const { slots } = this.engine();
    const { table, rows } = slots;
    if (this.known?.table !== table) {
      const hasOtherKeys = rows.has(leftoverRow) || new SlotState(rows).isMigrating;
      this.known = { table, slots: slots.text, ownedSlots: hasOtherKeys ? table : null };
    }
    return this.known;
  }

  /** Computes this group's part of a read, or makes the checks of a write. */
  part(command: GroupCommand): Promise<GroupAnswer> {
    const spec = specOf(command);
    return this.read(command, (context, parsed) => {
      const { ownedSlots } = this.ownership;
      const scope = { request: command, ownedSlots, bytesMax: command.bytesMax };
      return runPart(spec, context, parsed, scope);
    });
  }

  /** Deletes this group's documents for FT.DROPINDEX DD. */
  async deleteDocuments(command: GroupCommand): Promise<GroupAnswer> {
    const engine = this.engine();
    let listing: Listing | undefined;
    const lastMigration = engine.slots.rows.get("out");
    const check = checkForDeletion((name) => {
      listing = listingOf(
        this.indexNamed(name) as LocalIndex,
        this.deps,
        this.ownership.ownedSlots,
      );
    });
    const answer = await this.read(command, (context, parsed) => {
      check.run(context, parsed, discardReply);
      return noPart;
    });
    if (answer.error !== null || listing === undefined) return answer;
    const deletion = deleteDocuments(engine, listing, { userName: command.userName ?? undefined });
    const error = await deletion.then(() => null, replyOf);
    this.deps.state.requireLeader();
    // Keys that have migrated before their turn still exist, so the deletion must be repeated.
    const hasMigrated = engine.slots.rows.get("out") !== lastMigration;
    return { ...answer, error, slots: hasMigrated ? "none" : answer.slots };
  }

  /** Logs a change of the definitions in this group only. @returns the error reply, or null. */
  async change(command: GroupCommand): Promise<string | null> {
    const spec = specOf(command);
    const args = Args.from(command.args);
    const late = (): Error => new StrongroomError("PEER_UNREACHABLE", "the log does not respond");
    try {
      const options = { ...this.userOf(command, spec, args), late, isCoordinated: true };
      return errorIn(await call(this.engine(), spec, command.db, args, options));
    } catch (error) {
      return replyOf(error);
    }
  }

  /** Runs `compute` as the command's user, in place of the command. */
  private async read(
    command: GroupCommand,
    compute: (context: Parameters<CommandSpec["run"]>[0], parsed: unknown) => Buffer,
  ): Promise<GroupAnswer> {
    const { state, databases } = this.deps;
    const spec = specOf(command);
    const args = Args.from(command.args);
    const basisNow = (): string => new IndexCatalog(databases.indexes).basisOf(command.index);
    let answer: Omit<GroupAnswer, "error"> = { slots: "none", basis: "", part: noPart };
    const run: CommandSpec["run"] = (context, parsed, reply) => {
      answer = { slots: this.ownership.slots, basis: basisNow(), part: noPart };
      this.userOf(command, spec, args);
      answer = { ...answer, part: compute(context, parsed) };
      reply.ok();
    };
    state.requireLeader();
    const { userName } = command;
    const user = userName === null || this.isUnrestricted(userName) ? null : userName;
    const read: CommandSpec = { ...spec, code: 0, flags: ["readonly"], run };
    const options = { userName: userName ?? undefined, user };
    const error = errorIn(await call(this.engine(), read, command.db, args, options));
    // The errors of a node that is stopping must not reach the client, whom another node can serve.
    if (error !== null) state.requireLeader();
    return { ...answer, error };
  }

  private isUnrestricted(userName: string): boolean {
    return this.engine().users.get(userName)?.unrestricted === true;
  }

  /** @throws CommandError unless this group would admit the client, and let it run the command. */
  private userOf(command: GroupCommand, spec: CommandSpec, args: Args): CallOptions {
    const { userName, credentials, db } = command;
    if (userName === null) return {};
    const user = this.engine().users.get(userName);
    if (user === undefined)
      throw new CommandError(
        `NOPERM User ${userName} does not exist in every group of the cluster`,
      );
    if (credentials === undefined || !accepts(user, credentials))
      throw new CommandError(
        `NOPERM User ${userName} has credentials that are not valid in every group of the ` +
          "cluster; change the user in all groups, or run `strongroom cluster sync-users`",
      );
    const refusal = refusalOf(user, spec, args, db);
    if (refusal !== null) throw new CommandError(refusal);
    return { userName, user: user.unrestricted ? null : userName };
  }
}

/**
 * True if the client's login is valid here. As in Redis, a connection outlives its password, so one
 * that both groups have revoked counts too, provided that the two users still belong together.
 */
function accepts(here: User, asking: Credentials): boolean {
  const { enabled, nopass, passwords, passwordDigest, usesCertificate } = asking;
  if (enabled && !here.enabled) return false;
  if (here.nopass || usesCertificate) return true;
  // The client could otherwise guess passwords without a single failed login.
  if (nopass) return false;
  const isValid = (digest: string): boolean => here.digests.has(digest);
  const used = passwordDigest ?? "";
  if (isValid(used) || passwords.includes(used)) return isValid(used);
  return passwords.some(isValid) || passwords.length + here.passwords.length === 0;
}

function specOf({ command }: GroupCommand): CommandSpec {
  const spec = searchCommandNamed(command);
  if (spec === undefined) throw new StrongroomError("FORMAT_RANGE", "a request from another group");
  return spec;
}

/** The text of a CommandError. Any other error is thrown again. */
function replyOf(error: unknown): string {
  if (error instanceof CommandError) return error.message;
  throw error;
}
