/**
 * Decides which index definitions a node compiles. The leader refuses a change that does not fit
 * before it proposes it. Hazard: the catalog can exceed the limits all the same, through concurrent
 * changes, a leader with more memory or an earlier release, and the node must still start. So each
 * node also applies them to the stored catalog. See docs/design/search.md#indexes.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { ftAlter } from "../../state/commands/search/alter.ts";
import { ftCreate } from "../../state/commands/search/create.ts";
import { parseFields } from "../../state/commands/search/field-syntax.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { StoredRows } from "../../state/keyspace/stored-rows.ts";
import { IndexCatalog } from "../../state/search/schema/catalog.ts";
import {
  bytesOfDefinition,
  bytesOfFields,
  compiledBytesMax,
  requireCompilable,
} from "../../state/search/schema/compiled-memory.ts";
import type { QueuedCommand } from "../api/client-api.ts";

/** Definitions are on the JavaScript heap, so they get only a part of `--search-bytes-max`. */
const catalogShare = 1 / 4;
const catalogBytesMax = 256 << 20;

type Request = Pick<QueuedCommand, "spec" | "args">;

interface StoredSize {
  readonly text: string;
  readonly version: number;
  readonly bytes: number;
}

/** What a command adds to the catalog. Null if it adds nothing, or has a syntax error. */
function growthOf({ spec, args }: Request) {
  try {
    if (spec?.code === ftCreate.code) {
      const { name, definition } = ftCreate.parse(args).parsed;
      return { index: name, isNew: true, bytes: bytesOfDefinition(definition) };
    }
    if (spec?.code !== ftAlter.code) return null;
    const { index, reader } = ftAlter.parse(args).parsed;
    return { index, isNew: false, bytes: bytesOfFields(parseFields(reader, "JSON")) };
  } catch (error) {
    // The command reports this error when it runs, before it has compiled anything.
    if (error instanceof CommandError) return null;
    throw error;
  }
}

export class DefinitionMemory {
  private readonly rows: StoredRows;
  private readonly settings: { readonly searchBytesMax: number };
  private known = new Map<string, StoredSize>();
  private knownVersion = -1;

  constructor(rows: StoredRows, settings: { readonly searchBytesMax: number }) {
    this.rows = rows;
    this.settings = settings;
  }

  private get bytesMax(): number {
    const share = this.settings.searchBytesMax * catalogShare;
    return Math.min(Math.max(share, compiledBytesMax), catalogBytesMax);
  }

  /** The stored definitions by name, oldest first. Empty until the node has read the catalog. */
  private get sizes(): ReadonlyMap<string, StoredSize> {
    const { rows, known } = this;
    if (rows.knownSize === 0 || rows.version === this.knownVersion) return known;
    const catalog = new IndexCatalog(rows);
    const sizes = catalog.names.map((name): [string, StoredSize] => {
      const text = catalog.textOf(name) as string;
      const size = known.get(name);
      if (size?.text === text) return [name, size];
      const definition = catalog.definitionOf(name);
      const { version = 0 } = definition;
      return [name, { text, version, bytes: bytesOfDefinition(definition) }];
    });
    this.known = new Map(sizes.sort(([, one], [, other]) => one.version - other.version));
    this.knownVersion = rows.version;
    return this.known;
  }

  /** True if the node may compile this stored definition. Older ones take precedence. */
  fits(index: string): boolean {
    let left = this.bytesMax;
    for (const [name, { bytes }] of this.sizes) {
      const fits = bytes <= Math.min(left, compiledBytesMax);
      if (name === index) return fits;
      if (fits) left -= bytes;
    }
    return false;
  }

  /** @throws CommandError if the stored definition is too large for any node. */
  requireCompilable(index: string): void {
    requireCompilable(this.sizes.get(index)?.bytes ?? 0);
  }

  /** Checks a command, or those of a transaction. @throws CommandError if they do not fit. */
  admit(requests: readonly Request[]): void {
    const sizes = new Map(this.sizes.entries().map(([name, { bytes }]) => [name, bytes]));
    const catalog = sizes.size === 0 ? null : new IndexCatalog(this.rows);
    let total = sizes.values().reduce((sum, size) => sum + (size > compiledBytesMax ? 0 : size), 0);
    for (const request of requests) {
      const growth = growthOf(request);
      if (growth === null) continue;
      const name = catalog?.resolve(growth.index) ?? growth.index;
      const bytes = growth.bytes + (growth.isNew ? 0 : (sizes.get(name) ?? 0));
      requireCompilable(bytes);
      // Applications rely on the errors for an index that already exists, or does not exist.
      if (growth.isNew === sizes.has(name)) continue;
      sizes.set(name, bytes);
      total += growth.bytes;
      if (total > this.bytesMax)
        throw new CommandError(`OOM ${new StrongroomError("SEARCH_CATALOG_FULL").explain()}`);
    }
  }
}
