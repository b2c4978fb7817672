/**
 * The settings that promise something about the data: `backup-keep`, `erase-within` and
 * `rotate-after`. Hazard: a promoted standby whose configuration lacks one would prune its backup
 * sooner, or stop erasing and rotating, without any error.
 *
 * A node's own option always applies. The leader also stores what the running nodes were given, and
 * a restore marks that as inherited. An inherited value replaces the default until a node is given
 * the option. See docs/design/administration.md#stored-policies.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { hasFeature } from "../base/feature-level.ts";
import { settingOf } from "../settings/options.ts";
import { backupRows, policyRows } from "../state/commands/server/backup-rows.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import { definePeerCall } from "./peers/peer-call.ts";
import { writeRows } from "./propose/own-write.ts";
import type { Replica } from "./replica.ts";

const names = ["backup-keep", "erase-within", "rotate-after"] as const;
type PolicyName = (typeof names)[number];

/** Durations are in milliseconds, and spaces separate the limits of `rotate-after`. */
export type PolicyTexts = { readonly [Name in PolicyName]?: string };

interface Policies {
  readonly keepMs: number;
  readonly eraseWithinMs: number | undefined;
  readonly rotateAfter: readonly string[];
}

/** How soon the leader notices that another node has been restarted with other options. */
const compareMs = 30_000;

type PolicyReplica = Pick<Replica, "node" | "databases" | "machine" | "state">;

function rowOf({ databases }: Pick<Replica, "databases">, name: PolicyName) {
  const [source, ...words] = databases.backup.all.get(policyRows + name)?.split(" ") ?? [];
  return source === undefined
    ? null
    : { isInherited: source === "inherited", text: words.join(" ") };
}

function givenTo({ options, destination }: Replica["node"]): PolicyTexts {
  const { backupKeepMs, eraseWithinMs, rotateAfter = [] } = options;
  return {
    ...(backupKeepMs !== undefined && destination !== null && { "backup-keep": `${backupKeepMs}` }),
    ...(eraseWithinMs !== undefined && { "erase-within": `${eraseWithinMs}` }),
    ...(rotateAfter.length > 0 && { "rotate-after": rotateAfter.join(" ") }),
  };
}

/** The values that apply on this node. */
export function policiesOf(replica: PolicyReplica): Policies {
  const { node, databases, machine, state } = replica;
  const given = givenTo(node);
  // The first use of the rows reads the store, which is not possible at these moments.
  const canRead = databases.backup.knownSize > 0 || !(machine.midEntry || state.isStopping);
  const [keep, eraseWithin, rotateAfter] = names.map((name) => {
    const row = canRead ? rowOf(replica, name) : null;
    // On a single node, any other row is from an option that has since been removed.
    return given[name] ?? (row?.isInherited || node.cluster !== null ? row?.text : undefined);
  });
  return {
    keepMs: Number(keep ?? settingOf(node.options, "backup-keep")),
    eraseWithinMs: eraseWithin === undefined ? undefined : Number(eraseWithin),
    rotateAfter: rotateAfter?.split(" ") ?? [],
  };
}

export const policiesCall = definePeerCall(
  "policies",
  { idempotent: true, timeoutMs: 1000 },
  async ({ node }: Pick<Replica, "node">) => ({
    given: givenTo(node),
    hasBackup: node.destination !== null,
  }),
);

/** @throws CommandError if the node does not accept writes; NODE_ENTRY_REFUSED. */
async function store(replica: Replica, texts: ReadonlyMap<PolicyName, string>): Promise<void> {
  const changes = [...texts].flatMap(([policy, to]): RowChange[] => {
    const name = policyRows + policy;
    const from = replica.databases.backup.all.get(name) ?? "";
    return from === to ? [] : [{ name, from, to }];
  });
  if (changes.length > 0 && !(await writeRows(replica.proposer, backupRows, changes)))
    throw new StrongroomError("NODE_ENTRY_REFUSED", "a policy was changed concurrently");
}

async function storeGiven(replica: Replica): Promise<void> {
  const { node } = replica;
  const asked = await node.peers.atEveryNode(policiesCall, undefined, (error) => {
    if (!isStrongroomError(error)) throw error;
    return null;
  });
  const answers = asked.filter((answer) => answer !== null);
  if (answers.length < asked.length || replica.machine.midEntry) return;
  // Whichever node leads prunes for all, so the longest period applies, even if it is the default.
  const periods = answers
    .filter(({ hasBackup }) => hasBackup)
    .map(({ given }) => Number(given["backup-keep"] ?? settingOf({}, "backup-keep")));
  const texts = new Map<PolicyName, string>();
  for (const name of names) {
    // The leader's own answer comes first.
    const [text] = answers.flatMap(({ given }) => given[name] ?? []);
    if (text !== undefined)
      texts.set(name, `given ${name === "backup-keep" ? Math.max(...periods) : text}`);
    else if (rowOf(replica, name)?.isInherited === false) texts.set(name, "");
  }
  await store(replica, texts);
}

export function addPoliciesJob(replica: Replica): void {
  const isDue = (): boolean =>
    hasFeature(replica.control.featureLevel, "stored-policies") &&
    replica.proposer.refusing === null;
  replica.jobs.whileLeading("policies", { everyMs: compareMs, isDue }, () => storeGiven(replica));
}

/** Makes the stored values outlast the configuration that they came from. @returns them. */
export async function inheritPolicies(replica: Replica): Promise<PolicyTexts> {
  const stored = names.flatMap((name) => {
    const row = rowOf(replica, name);
    return row === null ? [] : [[name, row.text] as const];
  });
  await store(replica, new Map(stored.map(([name, text]) => [name, `inherited ${text}`])));
  return Object.fromEntries(stored);
}
