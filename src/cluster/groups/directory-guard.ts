/**
 * Compares this node's keyring document (its group's identity and wrapped keys) with the copy in
 * the directory etcd, which is the etcd in which the groups find each other.
 *
 * Hazard: if the groups keep their logs in separate etcd clusters, a duplicate of a group may be
 * running in another etcd, started from an outdated node, from a restored backup, or as a new
 * database. Such a duplicate must not overwrite the group's entry in the directory etcd. Also, once
 * `cluster recover` has moved a group to a new etcd, the log in the old etcd must not accept
 * writes. Because an attacker may control the directory etcd, a node stops writes to its log only
 * if it can authenticate the document that shows the move. See
 * docs/design/groups.md#the-directory-etcd.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import { activeKey, historiesDiffer, type KeyringFileDocument } from "../../control/document.ts";
import type { KekSet } from "../../crypto/kek/kek-set.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import type { NodeSystem } from "../../replica/node-context.ts";
import type {
  CopyPermit,
  DirectoryTrust,
  ForeignMember,
} from "../../storage/log/cluster-directory.ts";
import type { ClusterRoot, LivenessKeys } from "../../storage/log/cluster-log.ts";
import {
  acceptDocument,
  areUnrelated,
  claimedDocument,
  compareDocuments,
  encodeDocument,
  isRefusal,
  precedesRecovery,
} from "../keyring/document.ts";

/**
 * A keyring document (a group's identity and wrapped keys) that was published under this group's
 * number, but by another database or another copy of the group. This node must not overwrite it.
 */
export interface Rival {
  /** `recovered` means that `cluster recover` has rebuilt the group's log without this node. */
  readonly kind: "other-database" | "other-copy" | "recovered";
  readonly document: KeyringFileDocument;
  /**
   * False if none of this node's key-encryption keys (KEKs) can verify the conflicting document.
   * The document may then be a forgery, but it may also come from a restored copy that uses other
   * KEKs, or from a group that has replaced its KEKs while this node was stopped.
   */
  readonly isAuthentic: boolean;
}

/** What `DirectoryGuard` needs from `ClusterTrust`. */
interface GuardKeys {
  readonly livenessKeys: LivenessKeys;
  readonly removed: readonly number[];
}

type Authenticity = "authentic" | "forged" | "other-keks";

const repeatAlarmMs = 600_000;
/** A log index that is higher than any log can reach. */
const unreachableIndex = 2 ** 52 - 1;

export const rivalDescriptions = {
  "other-database": "another database",
  "other-copy": "another copy of this database",
  recovered: "a recovery of this group that this node has missed",
} as const;

/**
 * Compares two copies of a group, such as the original and a restored backup. True if `one` has
 * taken the place of `other` through `cluster recover`, and `other` has not taken it back since.
 */
export function replaces(one: KeyringFileDocument, other: KeyringFileDocument): boolean {
  if (one.replaces === undefined || one.replaces !== other.historyId) return false;
  return other.replaces !== one.historyId || one.generation > other.generation;
}

/**
 * Stops all writes to the group's log in this etcd, by marking that log as lost. Called when
 * `cluster recover` has moved the group to another etcd, so that only the new log accepts writes.
 * @param own - The group's identity and wrapped keys (its keyring document) from before the move.
 * @returns false, without marking anything, if this etcd now holds the log of another database, or
 *   a log from a later recovery of the group.
 */
export async function stopLogOf(root: ClusterRoot, own: KeyringFileDocument): Promise<boolean> {
  const seen = await root.recovery.inspect();
  const now = claimedDocument(seen.document, root.place) ?? own;
  if (areUnrelated(now, own) || now.generation > own.generation) return false;
  if (!seen.isLost) await root.recovery.reportLoss(seen, unreachableIndex);
  return true;
}

export class DirectoryGuard implements DirectoryTrust {
  conflict: StrongroomError | null = null;
  /**
   * True if, at the last check, no other database or copy of this group had published itself under
   * this group's number in the directory etcd (the etcd in which the groups find each other).
   */
  isAdmitted = false;
  /**
   * True once this node has found that its data is a clone of a group that runs elsewhere. The flag
   * stays set until this node restarts, because an original that stops sending heartbeats may only
   * be pausing.
   */
  private hasSeenOriginal = false;
  private readonly system: NodeSystem;
  private readonly root: ClusterRoot;
  private readonly kekSet: KekSet;
  private readonly keys: GuardKeys;
  /**
   * This node's keyring file (its group's identity and wrapped keys), both parsed and in the
   * encoding that is published in etcd.
   */
  private own: { readonly document: KeyringFileDocument; readonly bytes: Buffer } | null = null;
  /**
   * The last document from etcd that was authenticated, with the result. It is cached because each
   * authentication may call an external key management service.
   */
  private checked: { readonly bytes: Buffer; readonly result: Authenticity } | null = null;
  private readonly alarmedMs = new Map<string, number>();

  constructor(system: NodeSystem, kekSet: KekSet, keys: GuardKeys) {
    assert(system.cluster !== null);
    this.system = system;
    this.root = system.cluster.root;
    this.kekSet = kekSet;
    this.keys = keys;
  }

  /**
   * Sets the identity and keys with which the copies in etcd are compared. Call this whenever the
   * node's keyring file changes.
   */
  use(document: KeyringFileDocument, keystore: Keystore): void {
    const { primitives } = this.system;
    const bytes = encodeDocument(document, this.root.place, { keystore, primitives });
    this.own = { document, bytes };
  }

  get livenessKeys(): LivenessKeys {
    return this.keys.livenessKeys;
  }

  get removed(): readonly number[] {
    return this.keys.removed;
  }

  get foundingCount(): number {
    return this.own?.document.groups ?? 0;
  }

  async permit(
    copy: Buffer | null,
    original: Buffer | null,
    elsewhere: readonly ForeignMember[] = [],
  ): Promise<CopyPermit | null> {
    const { own } = this;
    if (own === null) return null;
    // `cluster recover` normally waits until the group's nodes in the old etcd have stopped. This
    // node's data has been recovered, so if such nodes are still listed, the data must be a clone.
    // That can happen if the recovery had no access to the etcd that all groups share.
    const isNewcomer = elsewhere.length > 0 && !this.isAdmitted;
    const isClone =
      isNewcomer && precedesRecovery(claimedDocument(copy, this.root.place), own.document);
    this.hasSeenOriginal ||= isClone && elsewhere.some(({ renewedMs }) => renewedMs > -Infinity);
    if (isClone || this.hasSeenOriginal) {
      const detail =
        "this node has a recovered clone of a group that was running in another etcd; if that " +
        "group is the outdated one, stop it, and restart this node";
      this.conflict = new StrongroomError("DIRECTORY_CONFLICT", detail);
      return null;
    }
    // The etcd that holds the group's log also has a copy of the group's wrapped keys. That copy
    // needs no authentication if it is byte for byte what this node would write.
    const isOwn = original?.equals(own.bytes) === true;
    const rival = copy?.equals(own.bytes) ? null : await this.rivalIn(copy, own.document);
    const home = isOwn ? own.document : claimedDocument(original, this.root.place);
    this.isAdmitted = rival === null;
    if (rival !== null) {
      await this.giveWay(rival, own.document, home);
      return null;
    }
    this.conflict = null;
    const isRelated = home !== null && !areUnrelated(home, own.document);
    const leader = isRelated && home.generation === own.document.generation;
    const isOutdated = isOwn && copy?.equals(own.bytes) !== true;
    return { leader, document: isOutdated && !(await this.isNewer(copy, own.document)) };
  }

  supersedes(original: Buffer, copy: Buffer): boolean {
    const { own } = this;
    if (own === null || !original.equals(own.bytes) || copy.equals(original)) return false;
    const claimed = claimedDocument(copy, this.root.place);
    if (claimed === null || kindOf(claimed, own.document) !== null) return false;
    return compareDocuments(claimed, own.document) <= 0;
  }

  /**
   * Returns the conflict if `copy` belongs to another database, to another copy of this group, or
   * to a recovery that this node has missed. A provably forged document is ignored.
   * @param copy - The identity and wrapped keys that are published under this group's number in the
   *   etcd in which the groups find each other.
   * @throws a retryable KEK_* error.
   */
  async rivalIn(copy: Buffer | null, own: KeyringFileDocument): Promise<Rival | null> {
    const document = claimedDocument(copy, this.root.place);
    if (copy === null || document === null) return null;
    const kind = kindOf(document, own);
    if (kind === null) return null;
    const authenticity = await this.authenticate(copy, own);
    if (authenticity === "forged") return null;
    return { kind, document, isAuthentic: authenticity === "authentic" };
  }

  /**
   * True if the directory etcd has a newer copy of this group's wrapped keys than this node. A
   * copy counts only if it passes authentication. A newer one can exist after the group's own etcd
   * has been restored from a backup.
   */
  private async isNewer(copy: Buffer | null, own: KeyringFileDocument): Promise<boolean> {
    const claimed = claimedDocument(copy, this.root.place);
    if (copy === null || claimed === null || areUnrelated(claimed, own)) return false;
    if (claimed.generation !== own.generation || compareDocuments(claimed, own) <= 0) return false;
    return (await this.authenticate(copy, own)) === "authentic";
  }

  private async authenticate(bytes: Buffer, own: KeyringFileDocument): Promise<Authenticity> {
    if (this.checked?.bytes.equals(bytes) === true) return this.checked.result;
    const { primitives, options } = this.system;
    const encryption = own.clear === null ? "on" : options.encryption;
    const expected = { place: this.root.place, cluster: null, floor: 0, encryption } as const;
    let result: Authenticity = "authentic";
    try {
      const accepted = await acceptDocument(bytes, expected, {
        keks: this.kekSet.keks,
        primitives,
      });
      accepted.secret.fill(0);
    } catch (error) {
      if (!isRefusal(error)) throw error;
      result = error.code.startsWith("KEK_") ? "other-keks" : "forged";
    }
    this.checked = { bytes, result };
    return result;
  }

  /**
   * Records that another database, or another copy of this group, is published under this group's
   * number. If that copy has provably replaced this one through `cluster recover`, this method also
   * stops all writes to this node's log.
   * @param home - The group's identity and wrapped keys, unverified, as found in the etcd that
   *   holds this node's log.
   */
  private async giveWay(rival: Rival, own: KeyringFileDocument, home: KeyringFileDocument | null) {
    const { document, kind } = rival;
    // There is no conflict to report if the etcd that holds this node's log already belongs to the
    // recovered group. The node will either join that group, or refuse to and raise another alarm.
    if (home !== null && !areUnrelated(home, document) && home.generation >= document.generation) {
      this.conflict = null;
      return;
    }
    const { root, group } = this.root.place;
    const detail = `${root}/copy/${group}/keyring belongs to ${rivalDescriptions[kind]}`;
    this.conflict = new StrongroomError("DIRECTORY_CONFLICT", detail);
    if (hasSucceeded(rival, own)) await stopLogOf(this.root, own);
  }

  report(problem: StrongroomError | null): void {
    const { clock, alarm } = this.system;
    if (problem === null) {
      this.alarmedMs.clear();
      return;
    }
    const nowMs = clock.monotonicMs();
    if (nowMs < (this.alarmedMs.get(problem.code) ?? -Infinity) + repeatAlarmMs) return;
    this.alarmedMs.set(problem.code, nowMs);
    if (problem.code === "DIRECTORY_UNREACHABLE")
      alarm("directory-unreachable", problem, problem.explain());
    else alarm("directory-conflict", problem, problem.explain());
  }
}

/**
 * Compares the identity that etcd shows for this group with this node's own, and returns the kind
 * of conflict, or null if there is none.
 */
function kindOf(claimed: KeyringFileDocument, own: KeyringFileDocument): Rival["kind"] | null {
  if (!claimed.cluster.equals(own.cluster)) return "other-database";
  if (historiesDiffer(claimed.historyId, own.historyId))
    return replaces(own, claimed) ? null : "other-copy";
  return claimed.generation > own.generation ? "recovered" : null;
}

/**
 * True if the conflicting document proves that `cluster recover` has restarted this node's group in
 * another etcd, so that this node's log is obsolete.
 */
function hasSucceeded({ kind, document, isAuthentic }: Rival, own: KeyringFileDocument): boolean {
  // A document that is signed with an older key than this node's current one proves nothing,
  // because the older key may have leaked.
  if (!isAuthentic || activeKey(document, "peer") < activeKey(own, "peer")) return false;
  const isSuccessor = kind === "recovered" || (kind === "other-copy" && replaces(document, own));
  return isSuccessor && document.generation > own.generation;
}
