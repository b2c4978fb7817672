/**
 * The entry point of a volume thread, which runs one call at a time. See threads.ts.
 * @module
 */
import { parentPort } from "node:worker_threads";
import { answerTo, type Request } from "./calls.ts";

parentPort?.on("message", (request: Request) => {
  const answer = answerTo(request);
  // The bytes of a file are moved, so that this thread keeps no copy of a secret.
  const bytes: unknown = "result" in answer ? Object(answer.result).bytes : null;
  parentPort?.postMessage(answer, bytes instanceof Uint8Array ? [bytes.buffer as ArrayBuffer] : []);
  // This thread rarely collects its garbage, so the bytes that it has written are freed here.
  for (const arg of request.args)
    if (arg instanceof Uint8Array) (arg.buffer as ArrayBuffer).transfer(0);
});
