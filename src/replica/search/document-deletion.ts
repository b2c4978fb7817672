/**
 * Deletes the documents of an index for FT.DROPINDEX DD. A logged command must not read an index,
 * so the leader lists the keys and logs their deletion in batches. The client waits meanwhile. Its
 * command is logged last, so after a failover the index still exists and it can be repeated.
 * @module
 */

import type { CommandSpec } from "../../state/commands/command.ts";
import {
  indexChanged,
  indexedKeys,
  indexedKeysArgs,
} from "../../state/commands/search/dropindex.ts";
import type { SearchIndex } from "../../state/search/index/search-index.ts";
import { type CallOptions, call, unlessError } from "../api/call.ts";
import type { CommandEngine } from "../api/engine-api.ts";
import type { LocalIndex } from "./local-index.ts";

/** A batch is one log entry, during which other clients wait. */
const batchKeysMax = 500;
const batchBytesMax = 128 * 1024;

interface Listing {
  /** Must be current at the time of the call. */
  readonly local: LocalIndex;
  readonly keyspaceId: number;
  /** The last applied log entry. Keys that change later are kept. */
  readonly listedAt: number;
}

/** The keys of the documents that are searchable now. They are looked up as they are needed. */
function* batchesOf({ documents }: SearchIndex): Generator<Buffer[]> {
  const { lastSerial } = documents;
  let keys: Buffer[] = [];
  let bytes = 0;
  for (const doc of documents.searchable.toArray()) {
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
  { local, keyspaceId, listedAt }: Listing,
  options: CallOptions,
): Promise<void> {
  const { name, text: definition, index } = local;
  for (const keys of batchesOf(index as SearchIndex)) {
    const args = indexedKeysArgs({ name, definition, keyspaceId, listedAt, keys });
    unlessError(await call(engine, indexedKeys as CommandSpec, 0, args, options));
    if (local.index !== index) throw indexChanged();
  }
}
