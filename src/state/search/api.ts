/**
 * The interface between the search commands and the node that maintains the indexes
 * (replica/search). Only reads get it, because an index is local to its node, and logged commands
 * must not depend on it.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { CommandError } from "../keyspace/errors.ts";
import type { HashSecret } from "../keyspace/pages/hash.ts";
import type { Cursors } from "./aggregation/cursors.ts";
import type { SearchIndex } from "./index/search-index.ts";
import type { IndexView } from "./query/index-view.ts";
import type { IndexDefinition } from "./schema/definition.ts";
import type { Schema } from "./schema/schema.ts";

/**
 * The index is being built, or has not caught up with the latest writes. The engine repeats a read
 * that can wait, and otherwise replies with this error.
 */
export class IndexNotReady extends CommandError {
  readonly index: string;

  constructor(index: string) {
    super(`LOADING ${new StrongroomError("SEARCH_INDEX_LOADING").explain()}`);
    this.index = index;
  }
}

export interface IndexStatus {
  /** Null if the index is suspended, or was discarded for lack of memory. It may be incomplete. */
  readonly index: SearchIndex | null;
  readonly isSuspended?: boolean;
  /** The completed fraction of the build, which is 1 once the index can answer queries. */
  readonly progress: number;
}

/** One index on this node. */
export interface IndexHandle {
  readonly name: string;
  readonly definition: IndexDefinition;
  readonly cursors: Cursors;
  /** The number of queries since this node created the index. */
  readonly uses: number;
  /** @throws CommandError if the index is discarded or suspended. */
  schema(): Schema;
  /**
   * Brings the index up to date for a query.
   * @throws IndexNotReady; CommandError if the index is discarded or suspended.
   */
  open(): IndexView;
  /** Like `open`, but reports a build that is in progress instead of failing. */
  status(): IndexStatus;
}

export interface SearchSettings {
  /** The time limit of a query without TIMEOUT, and the most that TIMEOUT can raise it to. */
  readonly searchTimeoutMs: number;
  readonly searchTimeoutMsMax: number;
  /** The dialect of a query without DIALECT. */
  readonly searchDialect: number;
}

/** Asks the leaders of the groups for their parts of a read. */
export interface PartsRequest {
  /** The full name of the command, such as "ft.cursor|read", and its arguments. */
  readonly command: string;
  readonly args: readonly Buffer[];
  readonly db: number;
  /** The index or alias on whose definition the groups must agree, or null for all definitions. */
  readonly index: string | null;
  /** The asking node's default dialect. */
  readonly dialect: number;
  /** What a second or later round of the command asks for. Only the command interprets it. */
  readonly detail: Buffer | null;
  /** Asks only this group, and only once. */
  readonly group?: number;
}

/** A completed request. Unless it named a group, the parts cover each hash slot exactly once. */
export interface Round {
  readonly request: PartsRequest;
  /** In the order of the groups' numbers. */
  readonly parts: readonly Buffer[];
  /** The result of `IndexCatalog.basisOf` in those groups. */
  readonly basis: string;
}

export const notInTransaction =
  "search commands are not allowed in a transaction if the cluster has several groups";

/**
 * The read needs parts from the groups. The engine gathers them and repeats a read that can wait,
 * and otherwise replies with this error.
 */
export class PartsNeeded extends CommandError {
  readonly request: PartsRequest;

  constructor(request: PartsRequest) {
    super(`ERR ${notInTransaction}`);
    this.request = request;
  }
}

/** The groups of the cluster, as the current read sees them. */
export interface SearchGroups {
  /** False if this group has all keys, in which case its own indexes answer. */
  readonly areSeveral: boolean;
  /** The number of this node's group. */
  readonly own: number;
  has(group: number): boolean;
  /** Keys the hash tables in which parts are merged. */
  readonly secret: HashSecret;
  /** The completed requests of the current command. @throws CommandError if one has failed. */
  rounds(): readonly Round[];
}

export interface SearchContext {
  readonly groups: SearchGroups;
  readonly settings: SearchSettings;
  /** @param name - An existing index, not an alias. */
  handleOf(name: string): IndexHandle;
  /** The index of a database's time series. Null if it has never had one with labels. */
  labelsOf(database: number): IndexHandle | null;
  /** @throws CommandError unless a new cursor of this size fits into the memory limit. */
  requireCursorMemory(bytes: number): void;
}
