/**
 * DEBUG DIGEST. O(data). A status line of 40 hexadecimal digits. The digest covers all keys, values
 * and databases, and which keys expire. It matches Redis's digest for the same data
 * (computeDatasetDigest in debug.c).
 *
 * DEBUG DIGEST-VALUE key [key ...]. O(values). An array with the digest of each value; zeros for an
 * absent key.
 *
 * Hazard: the data may not fit in memory. Keys are therefore read in pages, and the cache is
 * trimmed between pages. No other command runs in between.
 * @module
 */
import { Args } from "../../../../../state/commands/args.ts";
import { look } from "../../../../../state/commands/look.ts";
import type { Call } from "../../../context.ts";
import { requireData, requireKnown } from "../../../known-state.ts";
import type { DebugSubcommand } from "./subcommand.ts";
import { Digest, type Sha1 } from "./value-digest.ts";

const pageKeys = 100;
function digestOfDatabase({ server, reply }: Call, number: number, whole: Digest): void {
  const sha1: Sha1 = (data) => server.host.sha1(data);
  let cursor = 0n;
  let any = false;
  const page = look(({ keyspace, db }) => {
    const found = keyspace.directory.scan(number, cursor, pageKeys);
    cursor = found.cursor;
    for (const key of found.keys) {
      if (!any) whole.mix(Buffer.from([0, 0, number >> 8, number & 0xff]));
      any = true;
      const one = new Digest(sha1);
      one.mix(key);
      one.mixValue(db, key);
      whole.join(one.bytes);
    }
  });
  do server.engine.read(page, number, new Args(), reply);
  while (cursor !== 0n);
}

export const digest: DebugSubcommand = {
  name: "digest",
  arguments: "",
  summary: "Computes one digest of all data",
  argumentsMin: 0,
  argumentsMax: 0,
  run: (call) => {
    const { server, reply } = call;
    const whole = new Digest((data) => server.host.sha1(data));
    requireData(server.engine);
    const { databaseCount } = requireKnown(server.engine);
    for (let n = 0; n < databaseCount; n++) digestOfDatabase(call, n, whole);
    reply.simple(whole.bytes.toString("hex"));
  },
};

export const digestValue: DebugSubcommand = {
  name: "digest-value",
  arguments: "key*",
  summary: "Computes a digest of each given key's value",
  argumentsMin: 0,
  argumentsMax: Number.POSITIVE_INFINITY,
  run: ({ server, client, args, reply }) => {
    requireData(server.engine);
    const digests: string[] = [];
    for (let i = 0; i < args.count; i++) {
      const key = args.bytes(i);
      const one = new Digest((data) => server.host.sha1(data));
      const read = look(({ db }) => one.mixValue(db, key));
      server.engine.read(read, client.session.db, args, reply);
      digests.push(one.bytes.toString("hex"));
    }
    reply.array(digests.length);
    for (const text of digests) reply.simple(text);
  },
};
