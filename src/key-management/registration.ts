/**
 * Starts a new incarnation of a serving node: new epochs and salts under the active keys, and a new
 * session, without a restart. An operator requests it if an image of the machine may have been
 * started twice. The node does it by itself before a subkey reaches its limit of envelopes. Hazard:
 * nothing may be sealed under an epoch or salt that is not durable. So the sidecar records the
 * epochs first, and a subkey is used only after its registration was applied.
 * docs/formats/envelope.md.
 * @module
 */
import { planIncarnation } from "../control/planning.ts";
import { proposeRegistration } from "../control/start.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { doneBefore, type KeyOperation } from "./operation.ts";

/** KeyOperations.registerWriter. If the registration is refused, only this node stops. */
export function registerWriter(work: KeyOperation, request: RequestId): Promise<Applied> {
  if (work.runtime.following !== null) return renewIncarnation(work);
  return work.mutate(request, doneBefore("register"), (id) => newLoad(work, id));
}

/** Starts a new incarnation without an operator's request. */
export function renewIncarnation(work: KeyOperation): Promise<Applied> {
  return work.exclusive(() => newLoad(work, null));
}

async function newLoad(work: KeyOperation, request: Buffer | null): Promise<Applied> {
  const { runtime } = work;
  if (runtime.following !== null) {
    // A node that does not lead writes only its store. The leader proposes the entry.
    await runtime.registerStore();
    return { appliedIndex: runtime.machine.appliedIndex, changed: true };
  }
  const { keeper, random } = runtime.node;
  const { state, session, port, store } = runtime.deps;
  const load = await keeper.take((document) => planIncarnation(state, document, random));
  runtime.executor.planned(load.log.salt);
  const { storage } = load;
  if (storage !== null) {
    runtime.executor.planned(storage.salt);
    await work.entry({
      stamp: work.stamp(request && work.stepOf(request, "storage")),
      make: (stamp) => proposeRegistration(load, "storage", stamp),
      accepted: () => port.registered(storage.dek, storage.epoch),
    });
    await store.rotate();
  }
  return work.entry({
    stamp: work.stamp(request),
    make: (stamp) => proposeRegistration(load, "log", stamp),
    opens: load.session,
    accepted: () => {
      session.enter(load.session);
      runtime.proposer.restart();
    },
  });
}
