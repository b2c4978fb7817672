/**
 * Checks a data directory for `verify`. It opens the keyring file, the KEKs and the keys as startup
 * does, then checks the store, the log, and whether all three have the same history. Writes
 * nothing. The caller holds the directory's lock.
 * @module
 */
import { isStrongroomError } from "../../base/errors.ts";
import type { Disk, Random } from "../../base/ports.ts";
import type { Kek } from "../../control/deks.ts";
import { bornEncrypted } from "../../control/document.ts";
import type { Encryption } from "../../control/guards.ts";
import { readKeyringFile } from "../../control/keeper.ts";
import type { KnownPosition } from "../../control/positions.ts";
import { openKeks } from "../../crypto/kek/kek-set.ts";
import type { Keystore } from "../../crypto/keystore.ts";
import type { Primitives } from "../../platform/crypto/primitives.ts";
import { type GroupPlace, keyringGroup } from "../../replica/files/data-directory.ts";
import { StorageKeyProvider } from "../../replica/keystate/storage-keys.ts";
import { recoverLog } from "../../storage/log/segments/recover.ts";
import { readState } from "../../storage/store/segments/format/manifest.ts";
import { isMember, requireData } from "../directory-kind.ts";
import { type KeyMaterial, openKeyMaterial, type Rebuild } from "../key-material.ts";
import { checkKnown } from "../known-database.ts";
import { Findings, type VerifyResult } from "./findings.ts";
import { verifyHistory } from "./history.ts";
import { verifyLog } from "./log.ts";
import { verifyStore } from "./store.ts";

interface VerifyDeps {
  readonly disk: Disk;
  readonly random: Random;
  readonly primitives: Primitives;
  /**
   * State directory, which contains the identity of the expected database; empty if there is none.
   */
  readonly stateDir: string;
}

/** Options that `openKeyMaterial` requires but does not use when it only reads. */
const unused = { keks: [], cacheBytes: 0, compress: false, valueBytesMax: 0 } as const;

class DirectoryCheck {
  private readonly deps: VerifyDeps;
  private readonly dataDir: string;
  private readonly keks: readonly Kek[];
  private readonly findings: Findings;
  private readonly group: GroupPlace;

  constructor(deps: VerifyDeps, dataDir: string, keks: readonly Kek[], findings: Findings) {
    this.deps = deps;
    this.dataDir = dataDir;
    this.keks = keks;
    this.findings = findings;
    this.group = keyringGroup(dataDir);
  }

  async run(): Promise<void> {
    const foundation = await this.found();
    try {
      await this.check(foundation, this.judgePlace(foundation));
    } finally {
      foundation.keystore.close();
    }
    this.findings.count("keys", foundation.document.keys.size);
  }

  /** Checks that this is the same database as at the last start, and returns its position. */
  private judgePlace({ document }: KeyMaterial): KnownPosition | undefined {
    const { dataDir, findings } = this;
    const { disk, stateDir } = this.deps;
    if (stateDir === "") return undefined;
    try {
      return checkKnown(disk, { stateDir, dataDir }, document);
    } catch (error) {
      if (!isStrongroomError(error, "DATA_DIR_EXCHANGED")) throw error;
      findings.addWhole(error);
      return undefined;
    }
  }

  /** Opens the keys from the keyring file, or from the store if startup would rebuild the file. */
  private async found(): Promise<KeyMaterial> {
    const { dataDir, findings } = this;
    const keyringFile = readKeyringFile(this.deps.disk, dataDir);
    if (keyringFile === null) {
      findings.count("keyring file missing, a start rebuilds it (no corruption)");
      return this.rebuilt();
    }
    const { clear, nodeId, generation } = keyringFile.document;
    const encryption = clear === null ? "migrate" : "off";
    const foundation = await this.lay(encryption, null);
    if (!this.isOlderThanStore(foundation)) return foundation;
    foundation.keystore.close();
    findings.count("keyring file older than the store, a start rebuilds it (no corruption)");
    return this.lay(encryption, { formerNodeId: nodeId, generation });
  }

  /**
   * Without the keyring file, only the store can show whether the data is encrypted, so try both
   * ways.
   */
  private async rebuilt(): Promise<KeyMaterial> {
    try {
      return await this.lay("off", null);
    } catch (error) {
      if (!isStrongroomError(error, "ENCRYPTION_OFF_OVER_SEALED")) throw error;
      return this.lay("migrate", null);
    }
  }

  private lay(encryption: Encryption, rebuild: Rebuild | null): Promise<KeyMaterial> {
    const { deps, dataDir, keks } = this;
    const options = { ...unused, dataDir, encryption };
    return openKeyMaterial(options, { ...deps, keks, reading: true }, rebuild);
  }

  /** True if the store uses a key that is missing from the keyring file. */
  private isOlderThanStore({ document, keystore }: KeyMaterial): boolean {
    const { disk, primitives } = this.deps;
    const { directory, keys, place } = this.source(document.cluster, keystore);
    try {
      const read = readState(primitives, keys, disk, directory, place);
      const segments = read?.state.segments ?? [];
      return segments.some(({ keyId }) => keyId !== 0 && !keystore.has(keyId));
    } catch (error) {
      // Other problems with the manifest are reported when the store is verified.
      return isStrongroomError(error, "CRYPTO_KEY_UNKNOWN");
    }
  }

  private source(cluster: Buffer, keystore: Keystore) {
    const { group, store } = this.group;
    return {
      directory: store,
      keys: new StorageKeyProvider(keystore, group, 0, true),
      place: { cluster, group },
    };
  }

  private async check(foundation: KeyMaterial, position: KnownPosition | undefined): Promise<void> {
    const { keks, findings } = this;
    const { disk, primitives } = this.deps;
    const { document, keystore, macs } = foundation;
    const source = { ...this.source(document.cluster, keystore), disk, primitives };
    const { place } = source;
    const requireSealed = bornEncrypted(document);
    const requireCutover = document.storageCutover > 0 && !requireSealed;
    const store = verifyStore({ ...source, requireSealed, requireCutover }, findings);
    const { group, log: directory } = this.group;
    const survey = findings.attempt(directory, () => recoverLog(disk, directory, place));
    if (survey === undefined) return;
    const { recovered, incarnations } = store;
    // This comes first because it may find keys that encrypt log entries.
    const ofMember = isMember(disk, this.dataDir, document);
    const reached = recovered?.durable.appliedIndex ?? 0;
    if (ofMember) findings.count("member of a cluster: its store ends at log entry", reached);
    const shared = { disk, primitives, foundation, survey, position, isMember: ofMember };
    if (recovered !== null) await verifyHistory({ ...shared, group, keks, recovered }, findings);
    const log = { disk, primitives, directory, place, keystore, macs, incarnations, survey };
    verifyLog(log, findings);
  }
}

/** Like `verifyDirectory`, but for a directory that is known to hold data. */
export async function verifyWithKeks(
  deps: VerifyDeps,
  dataDir: string,
  keks: readonly Kek[],
): Promise<VerifyResult> {
  const findings = new Findings(dataDir);
  await new DirectoryCheck(deps, dataDir, keks, findings).run();
  return findings;
}

/** Other work that needs the KEKs. One from the environment can be opened only once. */
export type WithKeks = (keks: readonly Kek[]) => Promise<unknown>;

/** @throws DATA_DIR_EMPTY, DATA_DIR_INCOMPLETE, SIDECAR_*, KEK_* if nothing can be checked. */
export async function verifyDirectory(
  deps: VerifyDeps,
  dataDir: string,
  specs: readonly string[],
  first: WithKeks | null = null,
): Promise<VerifyResult> {
  requireData(deps.disk, dataDir);
  const opened = await openKeks(specs);
  try {
    await first?.(opened.keks);
    const result = await verifyWithKeks(deps, dataDir, opened.keks);
    // Otherwise the operator would assume that this KEK can also unlock the directory.
    if (result.corruption.length === 0 && opened.broken.length > 0) throw opened.broken[0].error;
    return result;
  } finally {
    opened.close();
  }
}
