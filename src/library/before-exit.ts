/**
 * Runs the last work of open databases when the process has nothing else to do. Hazard: Node emits
 * `beforeExit` again after any asynchronous work, and the application's own listener may use the
 * database each time. So each task runs only once, or the process might never end.
 * @module
 */

type Task = () => Promise<void>;

const tasks = new Set<Task>();

function cancel(task: Task): void {
  tasks.delete(task);
  if (tasks.size === 0) process.off("beforeExit", runAll);
}

function runAll(): void {
  for (const task of tasks) {
    cancel(task);
    // The application's listeners run first.
    queueMicrotask(() => void task());
  }
}

/** @param task - It must not reject. @returns a function that cancels it. */
export function beforeExit(task: Task): () => void {
  if (tasks.size === 0) process.on("beforeExit", runAll);
  tasks.add(task);
  return () => cancel(task);
}
