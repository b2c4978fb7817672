/**
 * Starts a new incarnation of a serving node without a restart, with new epochs and salts under the
 * active keys and a new session. An operator requests this if a machine image may have been started
 * twice, and the node does it automatically before a subkey reaches its envelope limit. Hazard:
 * nothing may be encrypted under an epoch or salt that is not durable. The keyring file therefore
 * records the epochs first, and a subkey is used only after its registration has been applied. See
 * docs/formats/envelope.md.
 * @module
 */
import { planIncarnation } from "../control/planning.ts";
import { proposeRegistration } from "../control/start.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { doneBefore, type KeyRequests } from "./requests.ts";

/**
 * Implements `KeyOperations.registerWriter`. If the registration is refused, only this node stops.
 */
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
    // A follower writes only to its store, so the leader proposes the entry.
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
