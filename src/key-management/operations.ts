/**
 * Assembles the key operations of a running node into one object, for the admin service and the
 * library. Each neighbouring module implements one kind of operation.
 * @module
 */

import type {
  Applied,
  KeyOperations,
  RequestId,
  ResyncReport,
  RewriteChanged,
  RewriteInfo,
} from "../replica/api/key-api.ts";
import type { RequestKind } from "../replica/keystate/local-records.ts";
import type { PendingRequest } from "../replica/keystate/request-log.ts";
import { nothingLeft } from "../replica/keystate/rewrites.ts";
import type { GroupRuntime } from "../replica/replica.ts";
import { configureKeks, probeKeks } from "./kek-watch.ts";
import { bootstrap, enableLog, enableStorage } from "./migration.ts";
import { doneBefore, KeyOperation } from "./operation.ts";
import { proofOf } from "./proof.ts";
import { registerWriter } from "./registration.ts";
import { resync } from "./resync.ts";
import { fence, retire } from "./retirement.ts";
import { Rewrapping } from "./rewrap.ts";
import { Rotation } from "./rotation.ts";
import { skip } from "./skip.ts";
import { capabilityOf, historyOf, keyringOf } from "./views.ts";

export function keyOperations(runtime: GroupRuntime): KeyOperations {
  const work = new KeyOperation(runtime);
  const rotation = new Rotation(work);
  const rewrapping = new Rewrapping(work);
  return {
    capability: () => capabilityOf(runtime),
    keyring: () => keyringOf(runtime),
    history: () => historyOf(runtime),
    probeKeks: () => probeKeks(runtime),
    configureKeks: (specs) => configureKeks(runtime, specs),
    bootstrap: (request) =>
      work.guarded(request, doneBefore("bootstrap"), () => bootstrap(runtime, request)),
    enableStorage: (request) =>
      work.guarded(request, doneBefore("enable-storage"), () => enableStorage(runtime, request)),
    enableLog: (request) =>
      work.guarded(request, doneBefore("enable-log"), () => enableLog(runtime, request)),
    rotate: (request, purpose, ifActive, without = []) =>
      rotation.rotate(request, purpose, ifActive, without),
    registerWriter: (request) => registerWriter(work, request),
    addKek: (request, spec) => rewrapping.add(request, spec),
    removeKek: (request, kekId) => rewrapping.remove(request, kekId),
    replaceKek: (request, kekId, spec) => rewrapping.replace(request, kekId, spec),
    fence: (request, keyId) => fence(work, request, keyId),
    retire: (request, keyId) => retire(work, request, keyId),
    proof: (keyId) => proofOf(runtime, keyId),
    skip: (request, index, reason) => skip(work, request, index, reason),
    ...rewriting(work),
    rewrite: (keyId) => runtime.rewrites.info(keyId),
    resync: (request, apply) => resyncAsked(work, request, apply),
  };
}

type Rewriting = Pick<
  KeyOperations,
  "startRewrite" | "pauseRewrite" | "resumeRewrite" | "throttleRewrite" | "cancelRewrite"
>;

function rewriting(work: KeyOperation): Rewriting {
  const { rewrites } = work.runtime;
  const run = (
    ask: { readonly request: RequestId; readonly kind: RequestKind; readonly keyId: number },
    change: (note: PendingRequest) => Promise<RewriteInfo>,
  ): Promise<RewriteChanged> =>
    work.local(
      ask,
      () => rewrites.info(ask.keyId) ?? nothingLeft(ask.keyId),
      (note) => {
        work.gate();
        return change(note);
      },
    );
  return {
    startRewrite: (request, keyId, rate) =>
      run({ request, kind: "start", keyId }, (note) => rewrites.start(keyId, rate, note)),
    pauseRewrite: (request, keyId) =>
      run({ request, kind: "pause", keyId }, async (note) => rewrites.pause(keyId, note)),
    resumeRewrite: (request, keyId) =>
      run({ request, kind: "resume", keyId }, async (note) => rewrites.resumeOne(keyId, note)),
    throttleRewrite: (request, keyId, rate) =>
      run({ request, kind: "throttle", keyId }, async (note) =>
        rewrites.throttle(keyId, rate, note),
      ),
    cancelRewrite: (request, keyId) =>
      run({ request, kind: "cancel", keyId }, async (note) => rewrites.cancel(keyId, note)),
  };
}

async function resyncAsked(
  work: KeyOperation,
  request: RequestId,
  apply: boolean,
): Promise<Applied & ResyncReport> {
  const { runtime } = work;
  const { appliedIndex } = runtime.machine;
  if (!apply) return { ...(await resync(runtime, null)), appliedIndex, changed: false };
  const ask = { request, kind: "resync", keyId: 0 } as const;
  return work.local(
    ask,
    () => ({ steps: [], done: true }),
    (note) => resync(runtime, note),
  );
}
