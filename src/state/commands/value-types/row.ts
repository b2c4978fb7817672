/**
 * What the table of value types (table.ts) says about each type.
 * @module
 */
import type { Feature } from "../../../base/feature-level.ts";
import type { Group } from "../command.ts";

export interface TypeRow {
  /** The reply to TYPE. For a type of a module, it is also the name in RDB data. */
  readonly name: string;
  /** For messages, such as "a sorted set". */
  readonly noun: string;
  /** Omitted for the types that every Redis server has. */
  readonly module?: TypeModule;
}

/** The module that has a type in Redis. */
export interface TypeModule {
  /** Its name in MODULE LIST. */
  readonly name: string;
  /** The group of its commands, which also names the type in `--redis-replicas-types`. */
  readonly group: Group;
  /** The versions of its RDB encoding that can be read. The first one is written. */
  readonly versions: readonly number[];
}

/**
 * One item of a module's value in RDB data: an unsigned integer, a double, or the next part of the
 * blob's body, which is stored as a string.
 */
export type ModuleItem = bigint | number | { readonly bytes: number };

/** A type whose values are blobs (`keyspace/pages/blob-root.ts`). */
export interface BlobKind extends TypeRow {
  readonly module: TypeModule;
  /** Permanent number from 1 to 255, which is stored with each value. */
  readonly kind: number;
  /** Below the level of this feature, no such value can be created. */
  readonly feature: Feature;
  /** The number of elements, and other facts for people. */
  describe(head: Buffer): { count: number; facts: (readonly [name: string, value: string])[] };
}

/**
 * A kind of blob that has a body, and no rows. Storage, DUMP and RESTORE, digests, the import, the
 * export, slot migrations and Redis replicas need nothing but this row. A head is identical to the
 * header that `commands.dump` returns.
 */
export interface BlobType extends BlobKind {
  /**
   * Redis's commands that read and write a value in pieces. Their iterator is 0 when reading the
   * header, and 1 when writing it. For the body, it is one more than the offset at which a read
   * begins, or at which a write ends. No piece extends over two parts.
   */
  readonly commands: { readonly dump: string; readonly load: string };
  /** An incompatible type of another server, whose commands have the same names. */
  readonly lookalike?: {
    readonly name: string;
    readonly noun: string;
    /** True for a replicated command that creates such a value. */
    isCreatedBy(words: readonly Buffer[]): boolean;
  };
  /** @returns why an untrusted head is invalid or too large, or null if it can be stored. */
  problemOf(head: Buffer): string | null;
  /** The lengths of the consecutive parts of the body. */
  partsOf(head: Buffer): number[];
  itemsOf(head: Buffer): ModuleItem[];
  /** @returns null if the untrusted items have another layout. It need not check their values. */
  headOf(items: readonly ModuleItem[]): Buffer | null;
}
