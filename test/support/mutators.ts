/**
 * All changes that an operator can request, as a table: the precondition, the request, and the
 * expected result. Each can be requested many times.
 * @module
 */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { pause } from "../../src/platform/testing/wait.ts";
import type { KeyInfo, KeyringInfo, RewriteInfo } from "../../src/replica/api/key-api.ts";
import type { AdminClient, Done } from "../../src/servers/admin/client.ts";
import { type Server, writeKek } from "./server.ts";

type Ask = (client: AdminClient, request: string) => Promise<Done>;

export interface Step {
  readonly ask: Ask;
  /**
   * Checks the result after the response.
   * @throws if the result is wrong.
   */
  readonly check: (client: AdminClient) => Promise<void>;
  /** A repeated request may fail with this code if `check` then succeeds. */
  readonly refusal?: string;
}

export interface Mutator {
  readonly name: string;
  readonly prepare: (client: AdminClient, server: Server) => Promise<Step>;
}

const keyring = async (client: AdminClient): Promise<KeyringInfo> =>
  (await client.status()).keyring;

const ofPurpose = ({ keys }: KeyringInfo, purpose: string): KeyInfo[] =>
  keys.filter((key) => key.purpose === purpose && key.state !== "clear");

const stateOf = async (client: AdminClient, keyId: number): Promise<string> =>
  (await keyring(client)).keys.find(({ id }) => id === keyId)?.state ?? "none";

/**
 * Rotates the key.
 * @returns the previously active key.
 */
async function rotated(client: AdminClient, purpose: "storage" | "log"): Promise<number> {
  const { active } = await keyring(client);
  await client.rotateKey({ purpose, ifActive: active[purpose] });
  return active[purpose];
}

const rotation = (purpose: "storage" | "log"): Mutator => ({
  name: `rotate ${purpose}`,
  prepare: async (client) => {
    const before = await keyring(client);
    return {
      ask: (to, request) => to.rotateKey({ purpose, ifActive: 0, requestId: request }),
      check: async (from) => {
        const after = await keyring(from);
        expect(after.active[purpose]).not.toBe(before.active[purpose]);
        expect(ofPurpose(after, purpose)).toHaveLength(ofPurpose(before, purpose).length + 1);
      },
    };
  },
});

const registration: Mutator = {
  name: "register writer",
  prepare: async (client) => {
    const asked = async (from: AdminClient) =>
      (await from.getKeyHistory()).events.filter(({ kind }) => kind === "register").length;
    const before = await asked(client);
    return {
      ask: (to, request) => to.registerWriter({ requestId: request }),
      // There is one event for the storage key and one for the log key.
      check: async (from) => expect(await asked(from)).toBe(before + 2),
    };
  },
};

const kekPath = (server: Server, name: string): string => join(server.folder, name);

function kekSpec(server: Server, name: string): string {
  if (!existsSync(kekPath(server, name))) writeKek(kekPath(server, name));
  return `file:${kekPath(server, name)}`;
}

/** Flags with all KEKs that a trial adds, because a node accepts no others. */
export const kekFlags = (server: Server): string[] =>
  ["second", "third"].flatMap((name) => ["--kek", kekSpec(server, name)]);

const wrapping = async (client: AdminClient): Promise<string[]> => {
  const { keys } = await keyring(client);
  const ids = keys.filter(({ state }) => state !== "retired").map(({ kekIds }) => kekIds);
  const all = [...new Set(ids.flat())];
  // A KEK wraps all keys or none, except during its own change.
  for (const of of ids) expect([...of].sort()).toEqual([...all].sort());
  return all;
};

/**
 * Ensures that only the first KEK and this one wrapped key keys.
 * @returns the id of this KEK.
 */
async function besideFirst(client: AdminClient, server: Server, name: string): Promise<string> {
  const { kekId } = await client.addKek({ spec: kekSpec(server, name) });
  const first = (await client.addKek({ spec: server.spec })).kekId;
  for (const id of await wrapping(client))
    if (id !== first && id !== kekId) await client.removeKek({ kekId: id });
  return kekId;
}

const adding: Mutator = {
  name: "rewrap: add",
  prepare: async (client, server) => {
    const kekId = await besideFirst(client, server, "second");
    await client.removeKek({ kekId });
    return {
      ask: (to, request) => to.addKek({ spec: kekSpec(server, "second"), requestId: request }),
      check: async (from) => expect(await wrapping(from)).toContain(kekId),
    };
  },
};

const removing: Mutator = {
  name: "rewrap: remove",
  prepare: async (client, server) => {
    const kekId = await besideFirst(client, server, "second");
    return {
      ask: (to, request) => to.removeKek({ kekId, requestId: request }),
      check: async (from) => expect(await wrapping(from)).not.toContain(kekId),
    };
  },
};

const replacing: Mutator = {
  name: "rewrap: replace",
  prepare: async (client, server) => {
    const old = await besideFirst(client, server, "second");
    return {
      ask: (to, request) =>
        to.replaceKek({ kekId: old, spec: kekSpec(server, "third"), requestId: request }),
      check: async (from) => {
        const ids = await wrapping(from);
        expect(ids).toHaveLength(2);
        expect(ids).not.toContain(old);
      },
    };
  },
};

const rewriteOf = async (client: AdminClient, keyId: number): Promise<RewriteInfo | undefined> =>
  (await keyring(client)).rewrites.find((rewrite) => rewrite.keyId === keyId);

async function untilDone(client: AdminClient, keyId: number): Promise<void> {
  while ((await rewriteOf(client, keyId))?.state === "running") await pause(10);
}

type Rewriting = (client: AdminClient, keyId: number, request: string) => Promise<Done>;

/**
 * For a slow rewrite. It may also end for a reason other than the request: compaction to free
 * space.
 */
const rewriting = (
  name: string,
  ask: Rewriting,
  wanted: Partial<RewriteInfo>,
  before: (client: AdminClient, keyId: number) => Promise<unknown> = async () => {},
): Mutator => ({
  name: `rewrite: ${name}`,
  prepare: async (client) => {
    const old = await rotated(client, "storage");
    if (name !== "start") await client.startRewrite({ keyId: old, bytesPerSecond: 1 });
    await before(client, old);
    return {
      ask: (to, request) => ask(to, old, request),
      refusal: "REWRITE_NOT_FOUND",
      check: async (from) => {
        const rewrite = await rewriteOf(from, old);
        if (rewrite?.state !== "done") expect(rewrite).toMatchObject(wanted);
        await from.startRewrite({ keyId: old, bytesPerSecond: 0 });
      },
    };
  },
});

const fencing: Mutator = {
  name: "fence",
  prepare: async (client) => {
    const { appliedIndex } = await keyring(client);
    const old = await rotated(client, appliedIndex % 2 === 0 ? "storage" : "log");
    return {
      ask: (to, request) => to.fenceKey({ keyId: old, requestId: request }),
      check: async (from) => expect(await stateOf(from, old)).toBe("fenced"),
    };
  },
};

const retiring = (purpose: "storage" | "log"): Mutator => ({
  name: `retire ${purpose}`,
  prepare: async (client) => {
    const old = await rotated(client, purpose);
    await client.startRewrite({ keyId: old, bytesPerSecond: 0 });
    await untilDone(client, old);
    return {
      ask: (to, request) => to.retireKey({ keyId: old, requestId: request }),
      check: async (from) => {
        expect(await stateOf(from, old)).toBe("retired");
        expect((await from.getProof({ keyId: old })).proof).toMatchObject({ clean: true });
      },
    };
  },
});

const resyncing: Mutator = {
  name: "resync",
  prepare: async (_client, server) => {
    const path = join(server.dataDir, "encryption/keys.json");
    rmSync(path);
    return {
      ask: (to, request) => to.resyncSidecar({ apply: true, requestId: request }),
      check: async (from) => {
        expect(existsSync(path)).toBe(true);
        expect((await from.resyncSidecar({ apply: false })).steps).toEqual([]);
      },
    };
  },
};

/** Changes of an encrypted node. */
export const mutators: readonly Mutator[] = [
  rotation("storage"),
  rotation("log"),
  registration,
  adding,
  replacing,
  removing,
  rewriting(
    "start",
    (to, keyId, id) => to.startRewrite({ keyId, bytesPerSecond: 1, requestId: id }),
    { state: "running" },
  ),
  rewriting("pause", (to, keyId, id) => to.pauseRewrite({ keyId, requestId: id }), {
    state: "paused",
  }),
  rewriting(
    "resume",
    (to, keyId, id) => to.resumeRewrite({ keyId, requestId: id }),
    { state: "running" },
    (client, keyId) => client.pauseRewrite({ keyId }),
  ),
  rewriting(
    "throttle",
    (to, keyId, id) => to.throttleRewrite({ keyId, bytesPerSecond: 7, requestId: id }),
    {
      bytesPerSecond: 7,
    },
  ),
  rewriting("cancel", (to, keyId, id) => to.cancelRewrite({ keyId, requestId: id }), {
    state: "cancelled",
  }),
  fencing,
  retiring("storage"),
  retiring("log"),
  resyncing,
];

const once = (name: string, ask: Ask, check: (keys: KeyringInfo) => void): Mutator => ({
  name,
  prepare: async () => ({ ask, check: async (from) => check(await keyring(from)) }),
});

/** Steps of the migration to encryption, in order. Each can be done once in a directory. */
export const cutovers: readonly Mutator[] = [
  once(
    "bootstrap",
    (to, request) => to.bootstrap({ requestId: request }),
    ({ bootstrapped }) => expect(bootstrapped).toBe(true),
  ),
  once(
    "enable-storage",
    (to, request) => to.enableStorageEnvelope({ requestId: request }),
    ({ storageCutover }) => expect(storageCutover).toBeGreaterThan(0),
  ),
  {
    name: "enable-log",
    prepare: async (client) => {
      await client.startRewrite({ keyId: 0, bytesPerSecond: 0 });
      await untilDone(client, 0);
      const ask: Ask = (to, request) => to.enableLogEnvelope({ requestId: request });
      return {
        ask,
        check: async (from) => expect((await keyring(from)).logCutover).toBeGreaterThan(0),
      };
    },
  },
];
