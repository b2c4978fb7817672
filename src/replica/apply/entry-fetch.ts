/**
 * Prefetches the records for an entry from another node or an earlier process, before it is
 * applied. Hazard: applying the entry would otherwise read them one at a time, and a follower would
 * fall behind.
 * @module
 */
import { BatchDecoder, evictCode, expireCode, transactionCode } from "../../formats/codec/batch.ts";
import { opcode } from "../../formats/codec/log-entry.ts";
import { Args } from "../../state/commands/args.ts";
import { codeToSpec } from "../../state/commands/table.ts";
import type { Fetcher } from "../../storage/store/store.ts";
import { BackgroundFetch } from "../records/background-fetch.ts";
import type { NamedRecords } from "../records/named-records.ts";

/**
 * Resolves once the records that the entry refers to are in the page cache, on a best-effort basis.
 */
export function fetchForEntry(
  fetcher: Fetcher,
  named: NamedRecords,
  payload: Buffer,
): Promise<void> {
  const fetch = new BackgroundFetch(fetcher);
  return new Promise((resolve) => {
    const ask = (): void => {
      if (payload[0] !== opcode.batch || fetch.isReady(() => nameBatch(named, payload), ask))
        resolve();
    };
    ask();
  });
}

function nameBatch(named: NamedRecords, payload: Buffer): void {
  const reader = new BatchDecoder();
  const args = new Args();
  const nameCommand = (): void => {
    reader.arguments();
    const { code, database, buffer, starts, ends, argc } = reader;
    Object.assign(args, { buffer, starts, ends, count: argc });
    const spec = codeToSpec(code);
    if (spec !== undefined) named.ofCommand(spec, database, args);
    else if (code === expireCode || code === evictCode)
      for (let n = 0; n < argc; n++) named.ofKey(database, args.bytes(n));
  };
  reader.begin(payload, 1, payload.length);
  for (let left = reader.count; left > 0; left--) {
    reader.command();
    if (reader.code !== transactionCode) {
      nameCommand();
      continue;
    }
    for (let watches = reader.u32(); watches > 0; watches--) {
      const database = reader.u8();
      reader.safe64();
      reader.u32();
      named.ofKey(database, reader.bytes());
    }
    for (let commands = reader.u32(); commands > 0; commands--) {
      reader.command();
      nameCommand();
    }
  }
}
