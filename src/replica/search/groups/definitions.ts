/**
 * A group's copy of the cluster's index definitions. The group adopts any newer copy that another
 * node offers. Hazard: every node compiles the definitions in its log, so a copy is validated
 * before it is written. See docs/design/search.md#several-groups.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { allFeatures } from "../../../base/feature-level.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { indexRows } from "../../../state/commands/search/index-rows.ts";
import { rowsChanged } from "../../../state/commands/server/change-rows.ts";
import { Budget } from "../../../state/keyspace/budget.ts";
import { versionRow } from "../../../state/keyspace/index-rows.ts";
import type { TextRows } from "../../../state/keyspace/stored-rows.ts";
import { IndexCatalog } from "../../../state/search/schema/catalog.ts";
import { Schema } from "../../../state/search/schema/schema.ts";
import type { Hasher } from "../../../stored-settings/users.ts";
import { call, errorIn, readInternal } from "../../api/call.ts";
import type { CommandEngine } from "../../api/engine-api.ts";
import type { StateView } from "../../api/replica-state.ts";
import type { CatalogRows, CatalogStamp } from "./messages.ts";

export interface DefinitionsDeps {
  readonly databases: { readonly indexes: TextRows };
  readonly state: StateView;
  readonly primitives: Pick<Hasher, "sha256">;
}

export function isNewer(one: CatalogStamp, other: CatalogStamp): boolean {
  return one.version === other.version ? one.digest > other.digest : one.version > other.version;
}

const catalogOf = (all: TextRows["all"]): IndexCatalog => new IndexCatalog({ all, set: () => {} });

/** @throws FORMAT_RANGE */
function requireValid(rows: TextRows["all"], known: TextRows["all"]): void {
  const offered = catalogOf(rows);
  try {
    if (!Number.isSafeInteger(offered.version)) throw new RangeError("the version");
    for (const name of offered.names)
      if (offered.textOf(name) !== catalogOf(known).textOf(name))
        new Schema(offered.definitionOf(name), new Budget(), allFeatures);
  } catch (cause) {
    throw new StrongroomError("FORMAT_RANGE", "index definitions from another group", { cause });
  }
}

export class GroupDefinitions {
  private readonly deps: DefinitionsDeps;
  private readonly engine: () => CommandEngine;

  constructor(deps: DefinitionsDeps, engine: () => CommandEngine) {
    this.deps = deps;
    this.engine = engine;
  }

  /** Includes every acknowledged change. @throws NODE_NOT_LEADER */
  rows(): Promise<CatalogRows> {
    this.deps.state.requireLeader();
    return readInternal(this.engine(), () => [...this.deps.databases.indexes.all]);
  }

  async stamp(): Promise<CatalogStamp> {
    return this.stampOf(await this.rows());
  }

  private stampOf(rows: CatalogRows): CatalogStamp {
    const text = JSON.stringify(rows.toSorted(([one], [other]) => (one < other ? -1 : 1)));
    const digest = this.deps.primitives.sha256(Buffer.from(text, "latin1")).toString("hex");
    return { version: catalogOf(new Map(rows)).version, digest };
  }

  /** Replaces the definitions, unless they are at least as new as the offered ones. */
  async adopt(offered: CatalogRows): Promise<void> {
    const stamp = this.stampOf(offered);
    for (let own = await this.rows(); isNewer(stamp, this.stampOf(own)); own = await this.rows()) {
      const refusal = await this.replace(new Map(own), new Map(offered));
      this.deps.state.requireLeader();
      if (refusal === null) return;
      if (refusal !== rowsChanged) throw new StrongroomError("SEARCH_GROUPS_DIFFER", refusal);
    }
  }

  /** @returns the error reply, or null. */
  private async replace(from: TextRows["all"], to: TextRows["all"]): Promise<string | null> {
    requireValid(to, from);
    // The version is always included, so the write fails if anything has changed in the meantime.
    const names = [...new Set([versionRow, ...from.keys(), ...to.keys()])];
    const words = names
      .filter((name) => name === versionRow || from.get(name) !== to.get(name))
      .flatMap((name) => [name, from.get(name) ?? "", to.get(name) ?? ""]);
    const args = Args.from(words.map((word) => Buffer.from(word, "latin1")));
    const late = (): Error => new StrongroomError("PEER_UNREACHABLE", "the log does not respond");
    const options = { late, ignoresHolds: true };
    return errorIn(await call(this.engine(), indexRows as CommandSpec, 0, args, options));
  }
}
