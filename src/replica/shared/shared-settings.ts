/**
 * The settings that all replicas share: the thresholds of the compact encodings. A change is a
 * write in the log. Its sender waits until it is applied.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { Args } from "../../state/commands/args.ts";
import { encodingLimits } from "../../state/commands/server/encoding-limits.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { type LimitName, limitNames } from "../../state/keyspace/encoding-limits.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { StateView } from "../api/replica-state.ts";
import type { SharedSettings } from "../api/settings-api.ts";
import { definePeerCall } from "../peers/peer-call.ts";
import { writeOwn } from "../propose/own-write.ts";
import type { Proposer } from "../propose/proposer.ts";

export class ReplicatedSettings implements SharedSettings {
  readonly names: readonly string[] = limitNames;
  private readonly databases: Databases;
  private readonly proposer: Proposer;

  constructor(databases: Databases, proposer: Proposer) {
    this.databases = databases;
    this.proposer = proposer;
  }

  get(name: string): string {
    return String(this.databases.limits.values[name as LimitName]);
  }

  async set(changes: ReadonlyMap<string, string>): Promise<void> {
    const differing = [...changes].filter(([name, value]) => this.get(name) !== value);
    if (differing.length === 0) return;
    const args = Args.of(...differing.flat());
    const refusal = await writeOwn(this.proposer, encodingLimits, args);
    if (refusal !== null) throw new CommandError(refusal);
  }
}

interface Leader {
  readonly state: StateView;
  readonly engine: { readonly sharedSettings: Pick<SharedSettings, "set"> };
}

/** An invalid value would halt every replica that applies it. */
function isValid([name, value]: readonly [string, string]): boolean {
  const digits = name === "list-max-listpack-size" ? /^(0|-?[1-9]\d*)$/ : /^(0|[1-9]\d*)$/;
  if (!limitNames.includes(name as LimitName) || !digits.test(value)) return false;
  return BigInt.asIntN(64, BigInt(value)) === BigInt(value);
}

/** Runs `SharedSettings.set` for a follower whose startup options have changed. */
export const shareSettingsCall = definePeerCall(
  "share-settings",
  { idempotent: true },
  async ({ state, engine }: Leader, values: readonly (readonly [string, string])[]) => {
    if (state.notLeader !== null) throw state.notLeader;
    if (!values.every(isValid)) throw new StrongroomError("PEER_REFUSED", "an invalid threshold");
    await engine.sharedSettings.set(new Map(values));
  },
);
