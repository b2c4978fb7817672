/**
 * Tracks whether every KEK of the database can open what the leader uploads. Hazard: a second site
 * may have only one of them, and loses all writes under a backup key that this KEK has not wrapped.
 *
 * While a KEK does not respond, routine base backups therefore keep the current key. Nothing is
 * pruned without a new key, so that ends after one retention period. A new leader, a new data key
 * and a requested base backup need a new key at once. The backup is then degraded, until the job
 * `backup-keks` has added the missing wrapped keys.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { probeKek } from "../../crypto/kek/health.ts";
import type { KekProvider } from "../../crypto/kek/provider.ts";
import type { Scope } from "./context.ts";
import type { Maintenance } from "./maintenance.ts";
import { keksOfKeyring } from "./wrapped-keys.ts";

interface BackupKey {
  /** The ids of the KEKs that have wrapped it. */
  wrappedBy: readonly string[];
  /** The monotonic time at which its replacement was first postponed. */
  keptMs: number | null;
  /** The KEKs for which its replacement is waiting. */
  awaited: readonly string[];
}

export class KeyCoverage {
  private readonly scope: Scope;
  private readonly settings: { readonly keepMs: number };
  private key: BackupKey = { wrappedBy: [], keptMs: null, awaited: [] };
  /** The KEKs that some key has lacked since the monotonic time `degradedMs`. */
  private behind: readonly string[] = [];
  private degradedMs = 0;

  /** @param scope - Aborted when the leadership ends. */
  constructor(scope: Scope, settings: KeyCoverage["settings"]) {
    this.scope = scope;
    this.settings = settings;
  }

  /** The index key is never rotated, so it also has a KEK that a rotation has excluded. */
  private get kekIds(): string[] {
    const { control } = this.scope.context.replica;
    return control.active("index")?.wrappedKeys.map(({ kekId }) => kekId) ?? [];
  }

  private unlessRemoved(ids: readonly string[]): string[] {
    return ids.filter((id) => this.kekIds.includes(id));
  }

  /** For how long some KEK has been unable to open the uploads, or null if all of them can. */
  get lagMs(): number | null {
    const isDegraded = this.unlessRemoved(this.behind).length > 0;
    return isDegraded ? this.scope.monotonicMs - this.degradedMs : null;
  }

  /** Null unless the backup is degraded, or a new key has been postponed. */
  get problem(): StrongroomError | null {
    const behind = this.unlessRemoved(this.behind);
    if (behind.length > 0) return new StrongroomError("BACKUP_KEY_DEGRADED", behind.join(", "));
    const awaited = this.unlessRemoved(this.key.awaited);
    if (awaited.length === 0) return null;
    return new StrongroomError("BACKUP_KEY_POSTPONED", awaited.join(", "));
  }

  /** Call when a writer epoch has started. @returns true if every KEK has wrapped its key. */
  useKey(wrappedBy: readonly string[]): boolean {
    const lacking = this.kekIds.filter((id) => !wrappedBy.includes(id));
    if (this.lagMs === null) this.degradedMs = this.scope.monotonicMs;
    // A standby cannot get past an earlier key that lacks its KEK.
    this.behind = [...new Set([...this.unlessRemoved(this.behind), ...lacking])];
    this.key = { wrappedBy, keptMs: null, awaited: [] };
    return lacking.length === 0;
  }

  private keksAmong(ids: readonly string[]): KekProvider[] {
    const { control, node } = this.scope.context.replica;
    return keksOfKeyring(control, node.kekSet.keks).filter(({ id }) => ids.includes(id));
  }

  /** Those of the KEKs that cannot wrap a backup key now. A slow KEK is given all its time. */
  private async unusable(ids: readonly string[]): Promise<string[]> {
    const { node } = this.scope.context.replica;
    const probes = this.keksAmong(ids).map((kek) => probeKek(kek, node));
    const found = await this.scope.abortable(Promise.all(probes));
    return ids.filter((id) => !found.some((kek) => kek.id === id && kek.healthy));
  }

  /** Call before a routine change of the key. @returns true if the current key is to be kept. */
  async postpone(): Promise<boolean> {
    const { key, scope } = this;
    const { wrappedBy } = key;
    // A removed KEK may have leaked, and a sole KEK is tested by the change itself.
    if (this.unlessRemoved(wrappedBy).length < wrappedBy.length || wrappedBy.length < 2)
      return false;
    const beganMs = scope.monotonicMs;
    if (beganMs - (key.keptMs ?? beganMs) >= this.settings.keepMs) return false;
    if (key.awaited.length === 0) key.awaited = await this.unusable(wrappedBy);
    if (key.awaited.length === 0) return false;
    key.keptMs ??= beganMs;
    const { problem } = this;
    if (problem !== null) scope.context.jobs.keks.noteFailure(problem);
    return true;
  }

  /** Call if a routine change of the key has failed, because no KEK has wrapped the new one. */
  noteKept(): void {
    this.key.awaited = this.key.wrappedBy;
  }

  /** One run of the job `backup-keks`. @throws `problem`; DESTINATION_*, KEK_*, BACKUP_OBJECT_*. */
  async heal(maintenance: Maintenance): Promise<void> {
    const { key } = this;
    const behind = this.unlessRemoved(this.behind);
    const unusable = await this.unusable(this.unlessRemoved([...behind, ...key.awaited]));
    key.awaited = key.awaited.filter((id) => unusable.includes(id));
    const returned = behind.filter((id) => !unusable.includes(id));
    if (returned.length > 0) {
      await maintenance.addWrappedKeys(this.keksAmong(returned));
      key.wrappedBy = [...new Set([...key.wrappedBy, ...returned])];
      // A writer epoch may have started in the meantime.
      if (key === this.key) this.behind = this.behind.filter((id) => !returned.includes(id));
      // It has failed for the same reason, and may be in a long backoff.
      this.scope.context.jobs.maintenance.runNow();
    }
    const { problem } = this;
    if (problem !== null && unusable.length > 0) throw problem;
  }
}
