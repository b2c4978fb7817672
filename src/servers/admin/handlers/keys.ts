/**
 * The admin methods for data keys, KEKs, re-encryption and erasure.
 * @module
 */

import type { KeyringFileProbe } from "../../../control/preconditions.ts";
import {
  GetCapabilityResponseSchema,
  GetErasuresResponseSchema,
  GetProofResponseSchema,
  KekSchema,
  KeyEventSchema,
  RewriteSchema,
} from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import type { RewriteChanged } from "../../../replica/api/key-api.ts";
import type { AdminBackend } from "../backend.ts";
import { toMessage } from "../convert.ts";
import { countKeys } from "../key-counts.ts";
import { answering, bounded, count, type Implementation, invalid } from "./calls.ts";
import type { Changes, Mutating } from "./changes.ts";

type Backend = Pick<AdminBackend, "keys" | "erasure" | "engine">;

const reasonBytesMax = 500;

function purposeOf(text: string): "storage" | "log" | "peer" {
  if (text === "storage" || text === "log" || text === "peer") return text;
  throw invalid("purpose must be storage, log or peer");
}

type Reading = Pick<Implementation, "getCapability" | "getKeyHistory" | "probeKeks" | "getProof">;

function reading({ keys }: Backend, probe: KeyringFileProbe): Reading {
  const sidecarUsable = (): Promise<boolean> =>
    probe().then(
      () => true,
      () => false,
    );
  return {
    getCapability: answering(async () => {
      const capability = keys.capability();
      const usable = capability.sidecarUsable && (await sidecarUsable());
      return toMessage(GetCapabilityResponseSchema, { ...capability, sidecarUsable: usable });
    }),
    getKeyHistory: answering(() => ({
      events: keys.history().map((event) => toMessage(KeyEventSchema, event)),
    })),
    probeKeks: answering(async () => ({
      keks: (await keys.probeKeks("all")).map((kek) => toMessage(KekSchema, kek)),
    })),
    getProof: answering(async ({ keyId }) =>
      toMessage(GetProofResponseSchema, { proof: await keys.proof(keyId) }),
    ),
  };
}

type KeyChanges = Pick<
  Implementation,
  | "bootstrap"
  | "enableStorageEnvelope"
  | "enableLogEnvelope"
  | "rotateKey"
  | "registerWriter"
  | "fenceKey"
  | "retireKey"
  | "skipEntry"
  | "raiseFeatureLevel"
  | "resyncSidecar"
  | "pruneBackup"
>;

function keyChanges({ keys }: Backend, changes: Changes): KeyChanges {
  return {
    bootstrap: (request) => changes.run(request, "first", (id) => keys.bootstrap(id)),
    enableStorageEnvelope: (request) =>
      changes.run(request, "first", (id) => keys.enableStorage(id)),
    enableLogEnvelope: (request) => changes.run(request, "first", (id) => keys.enableLog(id)),
    rotateKey: async (request) => {
      const { applied, result } = await changes.run(request, "keys", async (id) =>
        keys.rotate(id, purposeOf(request.purpose), request.ifActive, request.withoutKekIds),
      );
      return { applied, keyId: result.keyId };
    },
    registerWriter: (request) => changes.run(request, "keys", (id) => keys.registerWriter(id)),
    fenceKey: (request) => changes.run(request, "keys", (id) => keys.fence(id, request.keyId)),
    retireKey: (request) => changes.run(request, "keys", (id) => keys.retire(id, request.keyId)),
    raiseFeatureLevel: (request) =>
      changes.run(request, "free", (id) => keys.raiseLevel(id, request.level)),
    skipEntry: (request) =>
      changes.run(request, "keys", async (id) => {
        const reason = bounded("reason", request.reason, reasonBytesMax);
        return keys.skip(id, count("index", request.index), reason);
      }),
    resyncSidecar: async (request) => {
      const kind = request.apply ? "keys" : "free";
      const { applied, result } = await changes.run(request, kind, (id) =>
        keys.resync(id, request.apply),
      );
      return { applied, steps: [...result.steps], done: result.done };
    },
    pruneBackup: async (request) => {
      const { applied, result } = await changes.run(request, "free", async () =>
        keys.pruneBackup(count("before_ms", request.beforeMs)),
      );
      const { oldestMs, bases, isComplete } = result;
      return { applied, oldestMs: BigInt(oldestMs), bases, isComplete };
    },
  };
}

type KekChanges = Pick<Implementation, "addKek" | "removeKek" | "replaceKek">;

function kekChanges({ keys }: Backend, changes: Changes): KekChanges {
  return {
    addKek: async (request) => {
      const { applied, result } = await changes.run(request, "keys", async (id) =>
        keys.addKek(id, bounded("spec", request.spec)),
      );
      return { applied, kekId: result.kekId };
    },
    removeKek: (request) =>
      changes.run(request, "keys", async (id) =>
        keys.removeKek(id, bounded("kek_id", request.kekId), request.ignoreBackup),
      ),
    replaceKek: async (request) => {
      const { applied, result } = await changes.run(request, "keys", async (id) =>
        keys.replaceKek(
          id,
          bounded("kek_id", request.kekId),
          bounded("spec", request.spec),
          request.ignoreBackup,
        ),
      );
      return { applied, kekId: result.kekId };
    },
  };
}

type Rewriting = Pick<
  Implementation,
  "startRewrite" | "pauseRewrite" | "resumeRewrite" | "throttleRewrite" | "cancelRewrite"
>;

/** The default re-encryption rate, which leaves most of the disk's bandwidth to clients. */
const rewriteBytesPerSecondDefault = 16 * 2 ** 20;

function rewriting({ keys }: Backend, changes: Changes): Rewriting {
  const run = async (request: Mutating, work: (id: string) => Promise<RewriteChanged>) => {
    const { applied, result } = await changes.run(request, "keys", work);
    return { applied, rewrite: toMessage(RewriteSchema, result) };
  };
  return {
    startRewrite: (request) =>
      run(request, async (id) => {
        const given = request.bytesPerSecond;
        const speed =
          given === undefined ? rewriteBytesPerSecondDefault : count("bytes_per_second", given);
        return keys.startRewrite(id, request.keyId, speed);
      }),
    pauseRewrite: (request) => run(request, (id) => keys.pauseRewrite(id, request.keyId)),
    resumeRewrite: (request) => run(request, (id) => keys.resumeRewrite(id, request.keyId)),
    throttleRewrite: (request) =>
      run(request, async (id) =>
        keys.throttleRewrite(id, request.keyId, count("bytes_per_second", request.bytesPerSecond)),
      ),
    cancelRewrite: (request) => run(request, (id) => keys.cancelRewrite(id, request.keyId)),
  };
}

type Erasing = Pick<Implementation, "erase" | "countKeys" | "getErasures" | "getErasureStatement">;

function erasing(backend: Backend, changes: Changes): Erasing {
  const { erasure } = backend;
  return {
    erase: (request) => changes.run(request, "free", (id) => erasure.erase(id, request)),
    countKeys: answering((request) => countKeys(backend, request)),
    getErasures: answering(async ({ id }) =>
      toMessage(GetErasuresResponseSchema, await erasure.status(id)),
    ),
    getErasureStatement: answering(async ({ id }) => ({ statement: await erasure.statement(id) })),
  };
}

export function keyHandlers(
  backend: Backend,
  probe: KeyringFileProbe,
  changes: Changes,
): Reading & KeyChanges & KekChanges & Rewriting & Erasing {
  return {
    ...reading(backend, probe),
    ...keyChanges(backend, changes),
    ...kekChanges(backend, changes),
    ...rewriting(backend, changes),
    ...erasing(backend, changes),
  };
}
