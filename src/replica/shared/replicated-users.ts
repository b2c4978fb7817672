/**
 * The ACL users, which all replicas share. A change is a write in the log. Its sender waits until
 * it is applied.
 * @module
 */

import { userRules } from "../../state/commands/server/user-rules.ts";
import type { RowChange, StoredRows } from "../../state/keyspace/stored-rows.ts";
import type { SharedUsers } from "../../stored-settings/rows.ts";
import type { StateView } from "../api/replica-state.ts";
import { definePeerCall } from "../peers/peer-call.ts";
import { writeRows } from "../propose/own-write.ts";
import type { Proposer } from "../propose/proposer.ts";

export class ReplicatedUsers implements SharedUsers {
  private readonly stored: StoredRows;
  private readonly proposer: Proposer;
  private readonly changed: (() => Promise<void>) | undefined;

  /** @param changed - Awaited before a change is reported as done. */
  constructor(stored: StoredRows, proposer: Proposer, changed?: () => Promise<void>) {
    this.changed = changed;
    this.stored = stored;
    this.proposer = proposer;
  }

  get all(): ReadonlyMap<string, string> {
    return this.stored.all;
  }

  set onChange(changed: (name: string) => void) {
    this.stored.changed = changed;
  }

  async change(changes: readonly RowChange[]): Promise<boolean> {
    const isChanged = await writeRows(this.proposer, userRules, changes);
    if (isChanged) await this.changed?.();
    return isChanged;
  }
}

interface Leader {
  readonly state: StateView;
  readonly databases: { readonly users: StoredRows };
  readonly proposer: Proposer;
}

/** See `SharedUsers.change`. A repeated change would report a conflict. */
export const changeUsersCall = definePeerCall(
  "change-users",
  { idempotent: false },
  async ({ state, databases, proposer }: Leader, changes: readonly RowChange[]) => {
    if (state.notLeader !== null) throw state.notLeader;
    return new ReplicatedUsers(databases.users, proposer).change(changes);
  },
);
