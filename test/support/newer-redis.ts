/**
 * A proxy that makes Redis 8.8 look like 8.10. Its snapshots and payloads get RDB version 15, and
 * the hash `compact` gets a type that Strongroom cannot read.
 * @module
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { footerBytes, isPayload, sealParts } from "../../src/state/commands/rdb/payload.ts";
import { closers, startSource } from "./import.ts";

/** The value of a field of `compact`, by which its payload is recognized. */
export const compactValue = "templated";

/** Nothing changes its length. The data is small, so no item is split between two reads. */
function rewrite(bytes: Buffer): Buffer {
  const text = bytes.toString("latin1");
  const renamed = text
    .replace("REDIS0014", "REDIS0015")
    .replace("\x10\x07compact", "\x1e\x07compact");
  const changed = Buffer.from(renamed, "latin1");
  for (const { 0: head, 1: length, index } of text.matchAll(/\$(\d+)\r\n/g)) {
    const payload = changed.subarray(index + head.length, index + head.length + Number(length));
    if (!isPayload(payload)) continue;
    if (payload.includes(compactValue)) payload[0] = 29;
    sealParts([payload.subarray(0, -footerBytes)], 15).copy(payload);
  }
  return changed;
}

export async function startNewerSource() {
  const source = await startSource("redis8", "--rdbchecksum", "no");
  const proxy = createServer((client) => {
    const server = connect(source.port, "127.0.0.1");
    client.pipe(server).on("data", (bytes: Buffer) => client.write(rewrite(bytes)));
    client.on("error", () => {}).on("close", () => server.destroy());
    server.on("error", () => {}).on("close", () => client.end());
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  closers.push(() => proxy.close());
  return { ...source, url: `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
}
