/**
 * Reads a JSON document from RDB data. A document is one string, so it is never split.
 * @module
 */
import { decodePayload } from "../../state/commands/rdb/loading.ts";
import { rdbType, sealPayload } from "../../state/commands/rdb/payload.ts";
import { skipValue } from "./extent.ts";
import type { RdbInput } from "./input.ts";

interface SourceDocument {
  readonly payload: Buffer;
  /** The canonical text. Null if the document is invalid or exceeds a limit of the target. */
  readonly text: Buffer | null;
}

/** @throws IMPORT_DATA_DAMAGED */
export async function readDocument(input: RdbInput): Promise<SourceDocument> {
  const bytes = await input.read((reader) => {
    const start = reader.at;
    skipValue(reader, rdbType.module);
    return reader.since(start);
  });
  const payload = sealPayload(rdbType.module, [bytes]);
  const loaded = decodePayload(payload);
  return { payload, text: loaded?.type === "json" ? loaded.value : null };
}
