/**
 * Decides whether a group presents itself to clients as a Redis Cluster or as one standalone
 * server. The choice, `cluster-enabled`, is stored with the slot rows.
 *
 * Hazard: some clients derive their key names from the mode that they detect, so all nodes must
 * agree on it, and only the operator may change it. See docs/design/clients.md#standalone-mode.
 * @module
 */
import { hasFeature } from "../../base/feature-level.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { identityRow, SlotState } from "../../state/keyspace/slots/state.ts";
import type { Identity, SlotOwnership } from "../api/settings-api.ts";

export interface IdentityDeps {
  /** `--cluster-enabled`, which applies only to a new cluster. */
  readonly configured: boolean | undefined;
  /** True for the only group of a cluster, until it has applied its first write. */
  isNew(): boolean;
  featureLevel(): number;
}

export class GroupIdentity implements Identity {
  private readonly slots: SlotOwnership;
  private readonly deps: IdentityDeps;
  /** True if this node has led the group while it was new. */
  private isFounder = false;

  constructor(slots: SlotOwnership, deps: IdentityDeps) {
    this.slots = slots;
    this.deps = deps;
  }

  get isClusterEnabled(): boolean {
    const { slots, deps } = this;
    if (slots.table !== null) return true;
    if (this.isRecorded) return !new SlotState(slots.rows).isStandalone;
    const isFounding = this.isFounder || deps.isNew();
    return !isFounding || deps.configured === true || !this.mayBeStandalone;
  }

  get isRecorded(): boolean {
    return this.slots.rows.has(identityRow);
  }

  /** True while the write of `found` is still missing. */
  get isOwed(): boolean {
    return this.isFounder && !this.isRecorded;
  }

  private get mayBeStandalone(): boolean {
    return hasFeature(this.deps.featureLevel(), "standalone-identity");
  }

  /** Records the identity of a new cluster. A leader calls it before it proposes other writes. */
  async found(): Promise<void> {
    this.isFounder ||= this.deps.isNew();
    if (this.isOwed) await this.record(this.isClusterEnabled);
  }

  async set(isEnabled: boolean): Promise<void> {
    while (this.isClusterEnabled !== isEnabled) {
      const obstacle = isEnabled ? null : this.standaloneObstacle();
      if (obstacle !== null)
        throw new CommandError(
          `ERR CONFIG SET failed (possibly related to argument 'cluster-enabled') - ${obstacle}`,
        );
      await this.record(isEnabled);
    }
  }

  private standaloneObstacle(): string | null {
    const { table, rows } = this.slots;
    const hasOthers = [...readGroupList(rows).values()].some(({ removed }) => !removed);
    if ((table !== null && this.mayBeStandalone) || hasOthers || new SlotState(rows).isMigrating)
      return "a cluster that has several groups needs cluster clients. Remove the others first";
    if (this.mayBeStandalone) return null;
    return "older nodes would ignore it. Upgrade all nodes, and run `strongroom upgrade` first";
  }

  /**
   * Has no effect if another change, or the start of a slot migration, reaches the log first.
   * @throws CommandError if the node does not accept writes.
   */
  async record(isEnabled: boolean): Promise<void> {
    await this.slots.change(new SlotState(this.slots.rows).setIdentity(isEnabled));
  }
}
