/**
 * `keys lockout` locks out an attacker who holds a leaked KEK and an old copy of the data,
 * including the keys that the KEK wraps. It replaces the peer, log and storage keys of all groups,
 * and deletes the SQS access keys, whose secrets are in that copy. In a cluster from
 * `cluster init`, it also replaces etcd's certificate authority.
 *
 * The order matters. The first new peer keys close the attacker's connections. Then the old log
 * keys are fenced. The join tokens refer to a second set of new peer keys, so every keyring
 * document that such a token accepts comes from a log in which all of this has happened. The
 * authority comes last, because only that step needs every machine. See
 * docs/operations/stolen-machine.md.
 * @module
 */

import { type Command, Option } from "commander";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { isMachineToken } from "../../cluster/machines/token.ts";
import { namesKek } from "../../control/events.ts";
import type { KeyInfo } from "../../replica/api/key-api.ts";
import type { AdminClient, ClusterMember } from "../../servers/admin/client.ts";
import { retryOutages } from "../admin/outage.ts";
import { print } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import { allMembers } from "../cluster/members.ts";
import { tokenOf } from "../cluster/token.ts";
import type { CliContext } from "../context.ts";
import { type LockoutResult, renderLockout } from "./lockout-report.ts";

interface Group {
  readonly group: number;
}

/** Retries a step while the nodes reconnect under a new peer key or elect a leader. */
function withRetries<T>(context: CliContext, step: () => Promise<T>): Promise<T> {
  return retryOutages(context, step, ["LOCKOUT_INCOMPLETE", "LOCKOUT_NEEDS_MACHINE"]);
}

/** @param given - The id of a KEK, or a spec as for `--kek`. @throws KEK_* for a local spec. */
async function kekIdOf(given: string): Promise<string> {
  // Loaded only here, so that the other commands start faster.
  const { openKek } = await import("../../crypto/kek/open.ts");
  try {
    const kek = await openKek(given);
    kek.close();
    return kek.id;
  } catch (error) {
    if (!isStrongroomError(error) || /^(file|env):/.test(given)) throw error;
    return given;
  }
}

/**
 * Only a leader's list of its group is complete, because the directory could hide a node.
 * @throws CLUSTER_NO_LEADER.
 */
export function requireLeaders(
  groups: readonly { readonly group: number }[],
  members: readonly Pick<ClusterMember, "group" | "leads">[],
): void {
  for (const { group } of groups)
    if (!members.some((member) => member.group === group && member.leads))
      throw new StrongroomError("CLUSTER_NO_LEADER", `group ${group}`);
}

function refuse(detail: string): never {
  throw new StrongroomError("LOCKOUT_REFUSED", detail);
}

function requireUnconfigured(members: readonly ClusterMember[], kekId: string): void {
  for (const { nodeId, configuredKekIds } of members)
    if (configuredKekIds.includes(kekId)) refuse(`${kekId} is configured on node ${nodeId}`);
}

export class Lockout {
  private readonly context: CliContext;
  private readonly options: Options;
  private readonly groups: readonly Group[];
  private readonly inCluster: boolean;

  constructor(context: CliContext, options: Options, groups: Group[], inCluster: boolean) {
    this.context = context;
    this.options = options;
    this.groups = groups;
    this.inCluster = inCluster;
  }

  static async open(context: CliContext, options: Options): Promise<Lockout> {
    const own = await clientOf(context, options);
    const numbers = (await own.getStatus()).groups;
    const groups = (numbers.length === 0 ? [0] : numbers).map((group) => ({ group }));
    return new Lockout(context, options, groups, numbers.length > 0);
  }

  /** @param complete - The groups of which no node may be missing. */
  private members(complete: readonly Group[] = []): Promise<ClusterMember[]> {
    if (!this.inCluster) return Promise.resolve([]);
    return withRetries(this.context, async () => {
      const members = await allMembers(this.context, this.options);
      requireLeaders(complete, members);
      return members;
    });
  }

  private say(group: number, text: string): void {
    this.context.err(this.groups.length > 1 ? `group ${group}: ${text}` : text);
  }

  /** @throws LOCKOUT_REFUSED while the KEK is configured or wraps a key. */
  async requireUnused(kekId: string): Promise<void> {
    const left = new Set<string>();
    let wasUsed = false;
    for (const { group } of this.groups) {
      const client = await this.clientOf(group);
      const { keyring } = await client.status();
      const wrapped = keyring.keys.find(({ kekIds }) => kekIds.includes(kekId));
      if (wrapped !== undefined) refuse(`${kekId} wraps key ${wrapped.id} of group ${group}`);
      if (keyring.configuredKekIds.includes(kekId))
        refuse(`${kekId} is configured on node ${keyring.nodeId}`);
      for (const id of keyring.keys.flatMap(({ kekIds }) => kekIds)) left.add(id);
      const { events } = await client.getKeyHistory();
      wasUsed ||= events.some(({ detail }) => namesKek(detail, kekId));
    }
    const members = await this.members(this.groups);
    for (const { nodeId, alive, state } of members)
      if (alive && state === "unreachable") refuse(`node ${nodeId} is not responding`);
    requireUnconfigured(members, kekId);
    if (wasUsed) return;
    if (!kekId.includes(":"))
      throw new StrongroomError("CONFIG_INVALID", "--leaked: give the id of a KEK, or file:PATH");
    // A mistyped id would pass all of the checks above.
    this.context.err(
      `Warning: ${kekId} does not appear in the key history. Make sure that the leaked KEK is ` +
        `not among those that wrap the new keys: ${[...left].join(", ")}`,
    );
  }

  protected clientOf(group: number): Promise<AdminClient> {
    return clientOf(this.context, this.inCluster ? { ...this.options, group } : this.options);
  }

  /** Connects for each attempt, because a node has a new admin token after a restart. */
  private at<T>(group: number, call: (client: AdminClient) => Promise<T>): Promise<T> {
    return withRetries(this.context, async () => call(await this.clientOf(group)));
  }

  /** Sends one change, with the same request id in each attempt. */
  private change<T>(group: number, call: (client: AdminClient, requestId: string) => Promise<T>) {
    const requestId = this.context.random.public(16).toString("hex");
    return this.at(group, (client) => call(client, requestId));
  }

  /** Fences the keys that `which` selects among those that are neither active nor fenced. */
  async fence(which: (key: KeyInfo) => boolean): Promise<void> {
    for (const { group } of this.groups) {
      const { keyring } = await this.at(group, (client) => client.status());
      for (const key of keyring.keys) {
        if (key.state !== "decrypt-only" || !which(key)) continue;
        await this.change(group, (client, requestId) =>
          client.fenceKey({ keyId: key.id, requestId }),
        );
        this.say(group, `${key.purpose} key ${key.id} is fenced`);
      }
    }
  }

  /**
   * Hazard: a follower passes a rotation on to the leader even if it is cut off from the log. Its
   * keyring would then hide the old log key from `fence`, and its token would admit old peer keys.
   * @returns the new key of each group.
   */
  async rotate(purpose: "storage" | "log" | "peer"): Promise<Map<number, number>> {
    const keys = new Map<number, number>();
    for (const { group } of this.groups) {
      const { keyId } = await this.change(group, (client, requestId) =>
        client.rotateKey({ purpose, requestId }),
      );
      await this.at(group, async (client) => {
        const { keys: known, nodeId } = (await client.status()).keyring;
        if (!known.some(({ id, activatedIndex }) => id === keyId && activatedIndex > 0))
          throw new StrongroomError("LOCKOUT_INCOMPLETE", `node ${nodeId} lacks key ${keyId}`);
      });
      this.say(group, `the active ${purpose} key is ${keyId}`);
      keys.set(group, keyId);
    }
    return keys;
  }

  /** Resolves once no running node accepts an older peer key. @throws LOCKOUT_INCOMPLETE. */
  async rotatePeerKeys(): Promise<void> {
    const floors = [...(await this.rotate("peer"))];
    if (!this.inCluster) return;
    await withRetries(this.context, async () => {
      const running = (await this.members()).filter(({ alive }) => alive);
      for (const [group, keyId] of floors) {
        if (!running.some((member) => member.group === group && member.leads))
          throw new StrongroomError("LOCKOUT_INCOMPLETE", `group ${group} has no leader`);
        const late = running.find(({ peerKeyFloors }) => (peerKeyFloors[group] ?? 0) < keyId);
        if (late === undefined) continue;
        const detail = `node ${late.nodeId} lacks peer key ${keyId} of group ${group}`;
        throw new StrongroomError("LOCKOUT_INCOMPLETE", detail);
      }
    });
  }

  /** Deletes the access keys, unless the operator replaces them manually. */
  async revokeAccessKeys(): Promise<LockoutResult["accessKeys"]> {
    const { group } = this.groups[0];
    const { keys } = await this.at(group, (client) => client.listAccessKeys());
    const deleted = this.options.keepAccessKeys !== true;
    for (const { id, user } of deleted ? keys : []) {
      await this.change(group, (client, requestId) =>
        client.deleteAccessKey({ id, requestId }),
      ).catch((error) => {
        // An attempt whose response was lost may already have deleted it.
        if (!isStrongroomError(error, "ACCESS_KEY_REFUSED")) throw error;
      });
      this.context.err(`deleted access key ${id} of user ${user}`);
    }
    const left = new Set(
      (await this.at(group, (client) => client.listAccessKeys())).keys.map(({ id }) => id),
    );
    const kept = keys.find(({ id }) => left.has(id));
    if (deleted && kept !== undefined)
      throw new StrongroomError("LOCKOUT_INCOMPLETE", `the access key ${kept.id} still exists`);
    return keys.map(({ id, user }) => ({ id, user, deleted }));
  }

  /** Always creates an authority, because the attacker may know that of an unfinished attempt. */
  async replaceAuthority(): Promise<void> {
    const { group } = this.groups[0];
    if (!this.inCluster || !isMachineToken(await this.at(group, tokenOf))) return;
    const step = async (serialMin: number) => {
      const done = await this.at(group, (client) => client.replaceAuthority({ serialMin }));
      if (done.progress !== "") this.context.err(done.progress);
      return done;
    };
    const { serial } = await step(0);
    for (let isDone = false; !isDone;) ({ isDone } = await step(serial + 1));
  }

  /** @throws LOCKOUT_REFUSED if a node has started with a leaked KEK in the meantime. */
  async result(leaked: readonly string[]): Promise<Omit<LockoutResult, "accessKeys">> {
    const tokens = [];
    const kekIds = new Set<string>();
    for (const { group } of this.groups) {
      if (this.inCluster) tokens.push({ group, token: await this.at(group, tokenOf) });
      const { keyring } = await this.at(group, (client) => client.status());
      for (const id of keyring.keys.flatMap((key) => key.kekIds)) kekIds.add(id);
    }
    const members = await this.members();
    for (const kekId of leaked) requireUnconfigured(members, kekId);
    const away = members.filter(({ alive }) => !alive).map(({ nodeId }) => nodeId);
    return { tokens, away, kekIds: [...kekIds] };
  }
}

async function lockOut(context: CliContext, options: Options): Promise<void> {
  const leaked = await Promise.all((options.leaked as string[]).map(kekIdOf));
  const lockout = await Lockout.open(context, options);
  for (const kekId of leaked) await lockout.requireUnused(kekId);
  // A rotation would reuse a key that an interrupted rotation added, perhaps before the leak.
  await lockout.fence(({ activatedIndex }) => activatedIndex === 0);
  await lockout.rotatePeerKeys();
  await lockout.rotate("log");
  await lockout.fence(({ purpose }) => purpose === "log");
  await lockout.rotate("storage");
  await lockout.rotatePeerKeys();
  // Up to this point, the attacker could still have created more of them.
  const accessKeys = await lockout.revokeAccessKeys();
  await lockout.replaceAuthority();
  print(context, options, { ...(await lockout.result(leaked)), accessKeys }, renderLockout);
}

export function addKeysLockout(keys: Command, context: CliContext): void {
  addTarget(keys.command("lockout"))
    .summary("replace all keys exposed by a leaked KEK or a stolen machine")
    .description(
      "Rotates the peer, log and storage keys of all groups, fences the old log keys, deletes " +
        "all SQS access keys, and prints new join tokens. In a cluster from `cluster init`, it " +
        "also replaces etcd's certificate authority. Refused while the leaked KEK wraps a " +
        "key or is configured on a node: run `keys rewrap --remove ID` first. It is " +
        "safe to repeat.",
    )
    .requiredOption("--leaked <kek...>", "id of each KEK, as `keys status` showed it, or its spec")
    .option("--keep-access-keys", "only list the SQS access keys; you must replace them yourself")
    // Accepted for consistency with the other commands that fence a key, which require it.
    .addOption(new Option("--yes").hideHelp())
    .addHelpText(
      "after",
      "\nExample:\n  $ strongroom keys lockout --leaked local:3f9c1a7be2d04c55 --data-dir rooms",
    )
    .action((options: Options) => lockOut(context, options));
}
