/**
 * Background work on the keys after a start. It reports a mismatch of KEKs and wraps, checks the
 * KEK services, finishes interrupted purges of retired keys and removed KEKs, resumes rewrites,
 * rotates keys as configured, and erases deleted data.
 * @module
 */
import type { Replica } from "../replica/replica.ts";
import { ErasureWork } from "./erasure/work.ts";
import { KekWatch, reportMismatch } from "./kek-watch.ts";
import { parsePolicy, RotationClock } from "./policy.ts";
import { purgeRemovedWrappedKeys } from "./removed-wrapped-keys.ts";
import { KeyRequests } from "./requests.ts";
import { purgeRetiredKeys } from "./retirement.ts";
import { Rotation } from "./rotation.ts";

/**
 * Starts the work and does not wait for it.
 * @returns a function to be called a few times per second while the node serves.
 * @throws KEY_POLICY_INVALID.
 */
export function startKeyMaintenance(replica: Replica): () => void {
  const { options, alarm, kekSet } = replica.node;
  const { control } = replica;
  const policy = parsePolicy(options.rotateAfter ?? []);
  reportMismatch(control.keys.values(), kekSet.keks, alarm);
  const requests = new KeyRequests(replica);
  const rotation = new Rotation(requests);
  const rotations = new RotationClock(requests, rotation, policy);
  const watch = new KekWatch(replica);
  const erasure = new ErasureWork(replica);
  if (replica.state.haltedBy === null) {
    replica.rewrites.resume();
    void purge(replica);
    if (options.rotateOnStartup === true) rotations.rotateAtStart();
  }
  const later = purgeAsFollower(replica);
  erasure.tick();
  return () => {
    rotations.tick();
    watch.tick();
    erasure.tick();
    later();
  };
}

/** Completes interrupted purges, and those of key changes that another node has made. */
async function purge(replica: Replica): Promise<void> {
  try {
    await purgeRetiredKeys(replica);
    await purgeRemovedWrappedKeys(replica);
  } catch (error) {
    // If a stop interrupts the purge, the next start repeats it.
    if (!replica.state.isStopping) replica.node.alarm("clearing", error as Error);
  }
}

/**
 * The leader purges its own files as a part of the key operation.
 * @returns a function that looks for changes of the keyring while another node leads.
 */
function purgeAsFollower(replica: Replica): () => void {
  const { control } = replica;
  let seen = control.keyringIndex;
  let busy = false;
  return () => {
    if (busy || control.keyringIndex === seen || replica.state.notLeader === null) return;
    seen = control.keyringIndex;
    busy = true;
    void purge(replica).finally(() => {
      busy = false;
    });
  };
}
