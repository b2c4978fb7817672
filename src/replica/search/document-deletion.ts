/**
 * Deletes the documents of an index for FT.DROPINDEX DD. A logged command must not read an index,
 * so the leader lists the keys and logs their deletion in batches. The client waits meanwhile. Its
 * command is logged last, so after a failover the index still exists and it can be repeated.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import {
  indexChanged,
  indexedKeys,
  indexedKeysArgs,
} from "../../state/commands/search/dropindex.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { SearchIndex } from "../../state/search/index/search-index.ts";
import { type CallOptions, call, unlessError } from "../api/call.ts";
import type { CommandEngine } from "../api/engine-api.ts";
import type { LocalIndex } from "./local-index.ts";

/** A batch is one log entry, during which other clients wait. */
const batchKeysMax = 500;
const batchBytesMax = 128 * 1024;

export interface Listing {
  readonly local: LocalIndex;
  readonly index: SearchIndex;
  readonly keyspaceId: number;
  /** The last applied log entry. Keys that change later are kept. */
  readonly listedAt: number;
  /** See `IndexView.ownedSlots`. The other keys are copies that a slot migration relies on. */
  readonly ownedSlots: Uint8Array | null;
}

/**
 * @param local - Must be current.
 * @throws CommandError if corruption may hide a document, which the deletion would leave behind.
 */
export function listingOf(
  local: LocalIndex,
  replica: { databases: Pick<Databases, "ids">; machine: { readonly appliedIndex: number } },
  ownedSlots: Uint8Array | null,
): Listing {
  if (local.hasGaps) {
    const error = new StrongroomError("STORE_RECORD_DAMAGED", "it may be a document of the index");
    throw new CommandError(`ERR ${error.explain()}`);
  }
  const position = { keyspaceId: replica.databases.ids[0], listedAt: replica.machine.appliedIndex };
  return { local, index: local.index as SearchIndex, ...position, ownedSlots };
}

/** The keys of the documents that are searchable now. They are looked up as they are needed. */
function* batchesOf({ documents }: SearchIndex, slots: Uint8Array | null): Generator<Buffer[]> {
  const { lastSerial, searchable } = documents;
  const listed = slots === null ? searchable : documents.inSlots(searchable, slots);
  let keys: Buffer[] = [];
  let bytes = 0;
  for (const doc of listed.toArray()) {
    if (!documents.existedAt(doc, lastSerial)) continue;
    const key = Buffer.from(documents.keyOf(doc));
    bytes += key.length;
    if (keys.push(key) < batchKeysMax && bytes < batchBytesMax) continue;
    yield keys;
    keys = [];
    bytes = 0;
  }
  if (keys.length > 0) yield keys;
}

/** @throws CommandError if a batch is refused, or if the index changes in the meantime. */
export async function deleteDocuments(
  engine: CommandEngine,
  { local, index, keyspaceId, listedAt, ownedSlots }: Listing,
  options: CallOptions,
): Promise<void> {
  const { name, text: definition } = local;
  for (const keys of batchesOf(index, ownedSlots)) {
    const args = indexedKeysArgs({ name, definition, keyspaceId, listedAt, keys });
    unlessError(await call(engine, indexedKeys as CommandSpec, 0, args, options));
    if (local.index !== index) throw indexChanged();
  }
}
