/**
 * Starts a new incarnation of a serving node: new epochs and salts under the active keys, and a new
 * session, without a restart. An operator requests it if an image of the machine may have been
 * started twice. The node does it by itself before a subkey reaches its limit of envelopes. Hazard:
 * nothing may be sealed under an epoch or salt that is not durable. So the keyring file records the
 * epochs first, and a subkey is used only after its registration was applied.
 * docs/formats/envelope.md.
 * @module
 */
import { planIncarnation } from "../control/planning.ts";
import { proposeRegistration } from "../control/start.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { doneBefore, type KeyRequests } from "./requests.ts";

/** KeyOperations.registerWriter. If the registration is refused, only this node stops. */
export function registerWriter(requests: KeyRequests, request: RequestId): Promise<Applied> {
  if (requests.replica.state.notLeader !== null) return renewIncarnation(requests);
  return requests.mutate(request, doneBefore("register"), (id) => newIncarnation(requests, id));
}

/** Starts a new incarnation without an operator's request. */
export function renewIncarnation(requests: KeyRequests): Promise<Applied> {
  return requests.exclusive(() => newIncarnation(requests, null));
}

async function newIncarnation(requests: KeyRequests, request: Buffer | null): Promise<Applied> {
  const { replica } = requests;
  if (replica.state.notLeader !== null) {
    // A node that does not lead writes only its store. The leader proposes the entry.
    await replica.clusterRole.registerStore();
    return { appliedIndex: replica.machine.appliedIndex, changed: true };
  }
  const { keeper, random } = replica.node;
  const { control, session, storageKeys, store } = replica;
  const incarnation = await keeper.take((document) => planIncarnation(control, document, random));
  replica.executor.planned(incarnation.log.salt);
  const { storage } = incarnation;
  if (storage !== null) {
    replica.executor.planned(storage.salt);
    await requests.entry({
      stamp: requests.stamp(request && requests.stepOf(request, "storage")),
      make: (stamp) => proposeRegistration(incarnation, "storage", stamp),
      accepted: () => storageKeys.registered(storage.dek, storage.epoch),
    });
    await store.rotate();
  }
  return requests.entry({
    stamp: requests.stamp(request),
    make: (stamp) => proposeRegistration(incarnation, "log", stamp),
    opens: incarnation.session,
    accepted: () => {
      session.enter(incarnation.session);
      replica.proposer.restart();
    },
  });
}
