/**
 * The KEKs of a node: exactly those in the operator's configuration. The node opens no other KEK,
 * because it may send every data key to each KEK that it opens. If a key file is missing or a
 * service cannot be used, only that KEK is lost; any other KEK that wrapped a DEK can still unwrap
 * it. An invalid spec, or a key file that others can read, prevents startup.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Clock, Random } from "../../base/ports.ts";
import { isStall } from "../../platform/volumes/volumes.ts";
import { type KekHealth, probeKek } from "./health.ts";
import { openKek as openProvider } from "./open.ts";
import type { KekProvider } from "./provider.ts";
import { forgetRejections } from "./rejections.ts";
import { absoluteSpec, splitSpec } from "./spec.ts";

export type OpenKek = (spec: string) => Promise<KekProvider>;

/** A configured KEK that could not be opened. */
interface BrokenKek {
  readonly spec: string;
  readonly provider: string;
  readonly error: StrongroomError;
}

interface ProbeDeps {
  readonly clock: Clock;
  readonly random: Random;
  /**
   * Returns the reason why a KEK cannot unwrap its keys, or null if it can. By default, nothing is
   * checked.
   */
  readonly examine?: (kek: KekProvider) => Promise<StrongroomError | null>;
}

/** Errors for which a configuration is always refused. */
const refusedAlways = ["KEK_SPEC_INVALID", "KEK_PERMISSIONS"] as const;

const namedTwice = (): StrongroomError =>
  new StrongroomError("KEK_SPEC_INVALID", "the same KEK is configured twice");

/** Health of a KEK that was opened but not probed yet. */
const unasked = { healthy: true, reason: "", checkedMs: 0, latencyMs: 0 } as const;

/** True for a KEK whose key this process holds, so that a probe is cheap. */
export const isLocal = ({ provider }: { readonly provider: string }): boolean =>
  provider === "file" || provider === "env";

export class KekSet {
  /** The opened KEKs, in the order in which they are tried. This array is never replaced. */
  readonly keks: KekProvider[] = [];
  broken: readonly BrokenKek[] = [];
  /** Specs in the configuration. */
  named: ReadonlySet<string> = new Set();
  /** The spec under which a KEK was opened, by KEK id. */
  private readonly specs = new Map<string, string>();
  private readonly healths = new Map<string, KekHealth>();
  private readonly openKek: OpenKek;

  constructor(openKek: OpenKek = openProvider) {
    this.openKek = openKek;
  }

  /**
   * Applies the configuration, at startup and after each reload. Opens new KEKs, retries those that
   * could not be opened, and closes those that were removed. The next startup will therefore use
   * the same KEKs.
   * @throws KEK_SPEC_INVALID, KEK_PERMISSIONS, KEK_UNAVAILABLE: nothing has changed.
   */
  async configure(specs: readonly string[]): Promise<void> {
    const named = new Set(specs.map(absoluteSpec));
    const broken = new Set(this.broken.map(({ spec }) => spec));
    const fresh = [...named].filter((spec) => !this.named.has(spec) || broken.has(spec));
    const found = await this.openAll(fresh, named);
    this.named = named;
    this.broken = found.broken;
    for (const { spec, kek } of found.opened) {
      this.specs.set(kek.id, spec);
      this.put(kek);
    }
    for (const { id } of [...this.keks]) if (!named.has(this.specs.get(id) ?? "")) this.remove(id);
  }

  /**
   * Opens the keys that have replaced others in their files, as the next startup would. A replaced
   * key stays open while it is in use, because this process may have its only copy.
   */
  async rereadFiles(isInUse: (kekId: string) => boolean): Promise<void> {
    for (const spec of [...this.named].filter((one) => splitSpec(one).scheme === "file")) {
      // The health checks report a file that cannot be read.
      const kek = await this.openKek(spec).catch((error) => {
        if (!isStrongroomError(error)) throw error;
      });
      if (kek === undefined) continue;
      // A removed key stays closed. A failed rewrap also leaves a key known but closed, and that
      // one must be opened if it has replaced an open key.
      const hasReplaced = this.keks.some(({ id }) => this.specs.get(id) === spec);
      if (this.of(kek.id) === null && (hasReplaced || this.specs.get(kek.id) !== spec)) {
        this.specs.set(kek.id, spec);
        this.put(kek);
      } else kek.close();
      for (const [id, source] of this.specs) {
        if (source !== spec || id === kek.id || isInUse(id)) continue;
        this.remove(id);
        this.specs.delete(id);
      }
    }
  }

  private async openAll(specs: readonly string[], named: ReadonlySet<string>) {
    const opened: { readonly spec: string; readonly kek: KekProvider }[] = [];
    const broken: BrokenKek[] = [];
    try {
      for (const spec of specs) {
        const kek = await this.openOne(spec, broken);
        if (kek === null) continue;
        const before = this.specs.get(kek.id) ?? spec;
        const twice =
          opened.some((one) => one.kek.id === kek.id) || (before !== spec && named.has(before));
        opened.push({ spec, kek });
        if (twice) throw namedTwice();
      }
      return { opened, broken };
    } catch (error) {
      for (const { kek } of opened) kek.close();
      throw error;
    }
  }

  /** @returns null for a KEK that cannot be opened, and adds it to `broken`. */
  private async openOne(spec: string, broken: BrokenKek[]): Promise<KekProvider | null> {
    try {
      return await this.openKek(spec);
    } catch (error) {
      if (!(error instanceof StrongroomError) || isStrongroomError(error, ...refusedAlways))
        throw error;
      // A reload must not close a working KEK in favor of one whose volume does not respond.
      if (isStall(error) && this.named.size > 0 && !this.named.has(spec)) throw error;
      broken.push({ spec, provider: splitSpec(spec).scheme, error });
      return null;
    }
  }

  /**
   * Retries the KEKs that could not be opened, for example because a key file has been restored.
   */
  async retry(): Promise<void> {
    const failed: BrokenKek[] = [];
    for (const one of this.broken) {
      try {
        const kek = await this.openKek(one.spec);
        if (this.of(kek.id) === null) {
          this.specs.set(kek.id, one.spec);
          this.put(kek);
          continue;
        }
        kek.close();
        failed.push({ ...one, error: namedTwice() });
      } catch (error) {
        if (!(error instanceof StrongroomError)) throw error;
        failed.push({ ...one, error });
      }
    }
    this.broken = failed;
  }

  /** Ids of all configured KEKs that have been opened at least once. */
  get configuredIds(): string[] {
    return [...this.specs].filter(([, spec]) => this.named.has(spec)).map(([id]) => id);
  }

  of(kekId: string): KekProvider | null {
    return this.keks.find(({ id }) => id === kekId) ?? null;
  }

  /**
   * Opens a configured KEK again from its source. The caller adds it to the set.
   * @param name - The KEK's spec, or the id of a KEK that was opened before.
   * @throws KEK_NOT_ALLOWED for any other name; KEK_REPLACED if the source of this id now holds a
   *   different key; KEK_*.
   */
  async openNamed(name: string): Promise<KekProvider> {
    const spec = this.specs.get(name) ?? absoluteSpec(name);
    if (!this.named.has(spec)) throw new StrongroomError("KEK_NOT_ALLOWED");
    const held = this.keks.find(({ id }) => this.specs.get(id) === spec);
    // The environment variable was deleted after it was read.
    if (held?.provider === "env") return held;
    const kek = await this.openKek(spec);
    if (this.specs.has(name) && kek.id !== name) {
      kek.close();
      throw new StrongroomError("KEK_REPLACED", `${name} no longer exists`);
    }
    this.specs.set(kek.id, spec);
    return kek;
  }

  /** Adds a KEK to the set, and closes the one with the same id. */
  put(kek: KekProvider): void {
    const at = this.keks.findIndex(({ id }) => id === kek.id);
    const [before] = this.keks.splice(at < 0 ? this.keks.length : at, 1, kek);
    if (before !== undefined && before !== kek) {
      before.close();
      this.healths.delete(kek.id);
    }
    this.broken = this.broken.filter(({ spec }) => spec !== this.specs.get(kek.id));
  }

  remove(kekId: string): void {
    const kek = this.of(kekId);
    if (kek === null) return;
    this.keks.splice(this.keks.indexOf(kek), 1);
    this.healths.delete(kekId);
    kek.close();
  }

  /**
   * Returns the last known health, including that of KEKs that could not be opened. Does not
   * contact any KEK.
   */
  known(): KekHealth[] {
    const opened = this.keks.map(
      ({ id, provider }) => this.healths.get(id) ?? { ...unasked, id, provider },
    );
    const broken = this.broken.map(({ provider, error }) => {
      return { ...unasked, id: `${provider}:`, provider, healthy: false, reason: error.message };
    });
    return [...opened, ...broken];
  }

  /**
   * Probes KEKs in parallel. A KEK that is removed and closed in the meantime is not reported.
   * @param which - Default: all of them.
   */
  async probe(deps: ProbeDeps, which = (_kek: KekProvider) => true): Promise<KekHealth[]> {
    const ask = async (kek: KekProvider): Promise<void> => {
      try {
        const health = await probeKek(kek, deps);
        const error = health.healthy ? ((await deps.examine?.(kek)) ?? null) : null;
        const result =
          error === null ? health : { ...health, healthy: false, reason: error.message };
        if (this.keks.includes(kek)) this.healths.set(kek.id, result);
      } catch (error) {
        if (this.keks.includes(kek)) throw error;
      }
    };
    await Promise.all(this.keks.filter(which).map(ask));
    return this.known();
  }

  close(): void {
    for (const kek of this.keks.splice(0)) kek.close();
  }
}

/**
 * Opens the configured KEKs.
 * @throws KEK_SPEC_INVALID, KEK_PERMISSIONS; any KEK_* if no KEK could be opened.
 */
export async function openKeks(specs: readonly string[], openKek?: OpenKek): Promise<KekSet> {
  forgetRejections();
  const set = new KekSet(openKek);
  await set.configure(specs);
  const first = set.broken[0];
  if (set.keks.length === 0 && first !== undefined) throw first.error;
  return set;
}
