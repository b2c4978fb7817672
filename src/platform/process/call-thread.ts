/**
 * A worker thread that answers each message with one message, in order. The audit log and the side
 * volumes run their blocking calls on such threads. The thread keeps the process alive only while a
 * call is waiting for its answer.
 * @module
 */
import { type Transferable, Worker, type WorkerOptions } from "node:worker_threads";

/**
 * True if a thread has failed because its file is missing. A bundler may have left the file out, or
 * an upgrade may have removed it.
 */
export const isWorkerMissing = (error: unknown): boolean =>
  /MODULE_NOT_FOUND$/.test(Object(error).code);

export class CallThread<Request, Answer> {
  /** True once the thread has answered a call, which proves that its file was found. */
  hasAnswered = false;
  private readonly worker: Worker;
  private readonly waiting: PromiseWithResolvers<Answer>[] = [];
  private failure: Error | null = null;

  constructor(file: URL, options: Pick<WorkerOptions, "resourceLimits" | "workerData">) {
    this.worker = new Worker(file, { execArgv: [], argv: [], ...options });
    this.worker.on("message", (answer: Answer) => {
      this.hasAnswered = true;
      this.waiting.shift()?.resolve(answer);
      if (this.isIdle && !this.hasEnded) this.worker.unref();
    });
    this.worker.on("error", (error: Error) => this.fail(error));
    this.worker.on("exit", (status) => this.fail(new Error(`it has exited with status ${status}`)));
  }

  get isIdle(): boolean {
    return this.waiting.length === 0;
  }

  /** True once the thread has died or `end` has been called. All later calls fail. */
  get hasEnded(): boolean {
    return this.failure !== null;
  }

  /** @param moved - Buffers that the thread takes over, instead of receiving copies. */
  ask(request: Request, moved: readonly Transferable[] = []): Promise<Answer> {
    if (this.failure !== null) return Promise.reject(this.failure);
    const answer = Promise.withResolvers<Answer>();
    this.worker.postMessage(request, moved);
    this.worker.ref();
    this.waiting.push(answer);
    return answer.promise;
  }

  /** Stops the thread. The calls that are still waiting fail with `reason`. */
  async end(reason = new Error("it has been stopped")): Promise<void> {
    this.fail(reason);
    await this.worker.terminate();
  }

  private fail(error: Error): void {
    this.failure ??= error;
    for (const answer of this.waiting.splice(0)) answer.reject(this.failure);
  }
}
