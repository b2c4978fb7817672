/**
 * Starts a volume thread as a worker. It keeps the process alive only during a call.
 *
 * The worker's file may be missing, because a bundler has left it out or an upgrade has removed it.
 * The calls then run on this thread, because otherwise every healthy volume would seem to fail.
 * @module
 */
import { extname } from "node:path";
import { CallThread, isWorkerMissing } from "../process/call-thread.ts";
import { type Answer, answerTo, type Request } from "./calls.ts";
import type { VolumeThread } from "./threads.ts";

// Source files end in .ts, but the files of a bundle or a package end in .js.
const workerFile = new URL(`volume-worker${extname(import.meta.url)}`, import.meta.url);

export function startWorkerThread(file = workerFile): VolumeThread {
  const resourceLimits = { maxYoungGenerationSizeMb: 1 };
  const thread = new CallThread<Request, Answer>(file, { resourceLimits });
  const run = async (request: Request): Promise<Answer> => {
    // Until the worker has answered once, this thread may need the bytes again.
    const moved = thread.hasAnswered ? request.args.filter((arg) => arg instanceof Uint8Array) : [];
    const buffers = moved.map(({ buffer }) => buffer as ArrayBuffer);
    try {
      return await thread.ask(request, buffers);
    } catch (error) {
      if (!isWorkerMissing(error)) throw error;
      return answerTo(request);
    }
  };
  return { run, end: () => void thread.end() };
}
