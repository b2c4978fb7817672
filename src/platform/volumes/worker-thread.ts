/**
 * Starts a volume thread as a worker. It keeps the process alive only during a call.
 * @module
 */
import { extname } from "node:path";
import { Worker } from "node:worker_threads";
import type { Answer } from "./calls.ts";
import type { VolumeThread } from "./threads.ts";

export function startWorkerThread(): VolumeThread {
  // Source files end in .ts, but the files of a bundle or a package end in .js.
  const file = new URL(`volume-worker${extname(import.meta.url)}`, import.meta.url);
  const resourceLimits = { maxYoungGenerationSizeMb: 1 };
  const worker = new Worker(file, { execArgv: [], argv: [], resourceLimits });
  let pending: PromiseWithResolvers<Answer> | null = null;
  let failure: Error | null = null;
  const fail = (error: Error): void => {
    failure ??= error;
    pending?.reject(failure);
  };
  worker.on("message", (answer: Answer) => {
    worker.unref();
    pending?.resolve(answer);
    pending = null;
  });
  worker.on("error", fail);
  worker.on("exit", (status) => fail(new Error(`it has exited with status ${status}`)));
  return {
    run(request) {
      if (failure !== null) return Promise.reject(failure);
      pending = Promise.withResolvers();
      worker.ref();
      const moved = request.args.filter((arg) => arg instanceof Uint8Array);
      worker.postMessage(
        request,
        moved.map(({ buffer }) => buffer as ArrayBuffer),
      );
      return pending.promise;
    },
    end: () => void worker.terminate(),
  };
}
