/**
 * Counts the keys with each of some prefixes, so that `erase` can show which of them match nothing.
 * The caller keeps the position, so the prefixes do not stay on the node.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
import { readLocally } from "../../replica/api/call.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import { PrefixTable } from "../../replica/search/prefix-table.ts";
import { queueKeyName } from "../../state/acl/queue-actions.ts";
import { Catalog } from "../../state/commands/queues/catalog.ts";
import type { Keyspace } from "../../state/keyspace/api.ts";

/** Index slots or queues per step. Each may require a disk read. */
const stepMax = 64;
/** Clients are served between two batches. */
const batchMs = 4;
const pauseMs = 1;
/** The batches of one call, which then takes about a second. */
const batchesPerCall = 200;

interface Backend {
  readonly engine: Pick<Engine, "read" | "known" | "hasCaughtUp">;
}

interface Position {
  readonly database: number;
  readonly cursor: number;
}

interface KeyCounts extends Position {
  /** For each prefix, the keys that this call has found. */
  readonly keys: number[];
  /** The keys with at least one of the prefixes. */
  readonly total: number;
  readonly done: boolean;
}

async function read<Result>({ engine }: Backend, work: (all: Keyspace) => Result): Promise<Result> {
  if (!engine.hasCaughtUp) throw new StrongroomError("CLUSTER_NOT_JOINED");
  const outcome = await readLocally(engine, (keyspace) => {
    // The engine would turn an exception into an error reply.
    try {
      return { result: work(keyspace) };
    } catch (error) {
      return { error };
    }
  });
  if ("error" in outcome) throw outcome.error;
  return outcome.result;
}

/** Yields pages of the key names under which an erasure finds the queues. */
async function* queueKeys(backend: Backend): AsyncGenerator<Buffer[]> {
  for (let after = ""; ; await delay(pauseMs)) {
    const page = await read(backend, ({ internal }) => new Catalog(internal).list(after, stepMax));
    if (page.length === 0) return;
    after = page[page.length - 1].name;
    yield page.map(({ name }) => Buffer.from(queueKeyName(name), "latin1"));
  }
}

/**
 * Counts the next part of the databases, and after the last one the queues.
 * @throws CLUSTER_NOT_JOINED; STORE_RECORD_DAMAGED, because such a record may belong to any key.
 */
export async function countKeys(
  backend: Backend,
  request: Position & { readonly prefixes: readonly Uint8Array[] },
  batchesMax = batchesPerCall,
): Promise<KeyCounts> {
  const texts = request.prefixes.map((prefix) => Buffer.from(prefix).toString("latin1"));
  const table = new PrefixTable(texts.keys(), (at) => [texts[at]]);
  const keys = texts.map(() => 0);
  let total = 0;
  const count = (names: readonly Buffer[]): void => {
    for (const name of names) {
      const found = table.find(name, 0, name.length);
      for (const at of found) keys[at]++;
      if (found.length > 0) total++;
    }
  };
  const { known } = backend.engine;
  if (known === null) throw new StrongroomError("CLUSTER_NOT_JOINED");
  let { database, cursor } = request;
  for (let left = batchesMax; left > 0 && database < known.databaseCount; left--) {
    await delay(pauseMs);
    const endMs = performance.now() + batchMs;
    do {
      const page = await read(backend, ({ directory }) =>
        directory.scan(database, BigInt(cursor), stepMax, true),
      );
      count(page.keys);
      cursor = Number(page.cursor);
    } while (cursor !== 0 && performance.now() < endMs);
    if (cursor === 0) database++;
  }
  const done = database >= known.databaseCount;
  if (done) for await (const names of queueKeys(backend)) count(names);
  return { keys, total, database, cursor, done };
}
