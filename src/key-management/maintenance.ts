/**
 * Background work on the keys after a start. It reports a mismatch of KEKs and wraps, checks the
 * KEK services, finishes interrupted purges of retired keys and removed KEKs, resumes rewrites, and
 * rotates keys as configured.
 * @module
 */
import type { GroupRuntime } from "../replica/replica.ts";
import { KekWatch, tellMismatch } from "./kek-watch.ts";
import { KeyOperation } from "./operation.ts";
import { parsePolicy, RotationClock } from "./policy.ts";
import { purgeRemovedWraps } from "./removed-wraps.ts";
import { purgeRetiredKeys } from "./retirement.ts";
import { Rotation } from "./rotation.ts";

/**
 * Starts the work and does not wait for it.
 * @returns a function to be called a few times per second while the node serves.
 * @throws KEY_POLICY_INVALID.
 */
export function startKeyMaintenance(runtime: GroupRuntime): () => void {
  const { options, alarm, kekSet } = runtime.node;
  const { state } = runtime.deps;
  const policy = parsePolicy(options.rotateAfter ?? []);
  tellMismatch(state.keys.values(), kekSet.keks, alarm);
  const work = new KeyOperation(runtime);
  const rotation = new Rotation(work);
  const rotations = new RotationClock(work, rotation, policy);
  const watch = new KekWatch(runtime);
  if (runtime.applier.haltedBy === null) {
    runtime.rewrites.resume();
    void purge(runtime);
    if (options.rotateOnStartup === true) rotations.rotateAtStart();
  }
  const later = purgeAsFollower(runtime);
  return () => {
    rotations.tick();
    watch.tick();
    later();
  };
}

/** Completes interrupted purges, and those of key changes that another node has made. */
async function purge(runtime: GroupRuntime): Promise<void> {
  try {
    await purgeRetiredKeys(runtime);
    await purgeRemovedWraps(runtime);
  } catch (error) {
    // If a stop interrupts the purge, the next start repeats it.
    if (runtime.state !== "stopping") runtime.node.alarm("clearing", (error as Error).message);
  }
}

/**
 * The leader purges its own files as a part of the key operation.
 * @returns a function that looks for changes of the keyring while another node leads.
 */
function purgeAsFollower(runtime: GroupRuntime): () => void {
  const { state } = runtime.deps;
  let seen = state.keyringIndex;
  let busy = false;
  return () => {
    if (busy || state.keyringIndex === seen || runtime.following === null) return;
    seen = state.keyringIndex;
    busy = true;
    void purge(runtime).finally(() => {
      busy = false;
    });
  };
}
