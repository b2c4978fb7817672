/**
 * Starts a volume thread as a worker. It keeps the process alive only during a call.
 *
 * The worker's file may be missing, because a bundler has left it out or an upgrade has removed it.
 * The calls then run on this thread, because otherwise every healthy volume would seem to fail.
 * @module
 */
import { extname } from "node:path";
import { Worker } from "node:worker_threads";
import { type Answer, answerTo, type Request } from "./calls.ts";
import type { VolumeThread } from "./threads.ts";

// Source files end in .ts, but the files of a bundle or a package end in .js.
const workerFile = new URL(`volume-worker${extname(import.meta.url)}`, import.meta.url);

export function startWorkerThread(file = workerFile): VolumeThread {
  const resourceLimits = { maxYoungGenerationSizeMb: 1 };
  const worker = new Worker(file, { execArgv: [], argv: [], resourceLimits });
  let pending: PromiseWithResolvers<Answer> | null = null;
  let failure: Error | null = null;
  let hasAnswered = false;
  const fail = (error: Error): void => {
    failure ??= error;
    pending?.reject(failure);
  };
  worker.on("message", (answer: Answer) => {
    worker.unref();
    hasAnswered = true;
    pending?.resolve(answer);
    pending = null;
  });
  worker.on("error", fail);
  worker.on("exit", (status) => fail(new Error(`it has exited with status ${status}`)));
  const ask = (request: Request): Promise<Answer> => {
    if (failure !== null) return Promise.reject(failure);
    pending = Promise.withResolvers();
    worker.ref();
    // Until the worker has answered once, this thread may need the bytes again.
    const moved = hasAnswered ? request.args.filter((arg) => arg instanceof Uint8Array) : [];
    worker.postMessage(
      request,
      moved.map(({ buffer }) => buffer as ArrayBuffer),
    );
    return pending.promise;
  };
  return {
    run: (request) =>
      ask(request).catch((error) => {
        if (!/MODULE_NOT_FOUND$/.test(error.code)) throw error;
        return answerTo(request);
      }),
    end: () => void worker.terminate(),
  };
}
