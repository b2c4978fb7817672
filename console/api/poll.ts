/**
 * Polls the data for a page. A hidden tab makes no calls, and calls never overlap, so a slow node
 * receives fewer of them. The data is also reloaded after every change that the user attempts.
 * @module
 */
import type { CallOptions } from "@connectrpc/connect";
import { useEffect, useMemo, useState } from "preact/hooks";
import { useChangeCount } from "./changes.ts";
import { type Problem, problemOf } from "./problem.ts";

const answerMsMax = 15_000;
/** Delay between attempts to reach the node, for data that is not polled. */
const retryMs = 3000;

export interface Poll<T> {
  /**
   * The last response. It is undefined until the first response arrives, and after access is
   * denied.
   */
  readonly data: T | undefined;
  /** The error from the last call, if any. */
  readonly problem: Problem | null;
  /** Reloads immediately, and keeps showing the old data in the meantime. */
  reload(): void;
}

/**
 * @param load - Must pass the options on to its calls.
 * @param inputs - The data is discarded when any of these changes.
 * @param everyMs - The polling interval, or null to load only initially and after a change.
 */
export function usePoll<T>(
  load: (options: CallOptions) => Promise<T>,
  inputs: readonly unknown[],
  everyMs: number | null = 3000,
): Poll<T> {
  const key = useMemo(() => ({}), inputs);
  const [state, setState] = useState<{ key?: object; data?: T; problem?: Problem }>({});
  const [round, setRound] = useState(0);
  const changes = useChangeCount();
  useEffect(() => {
    const stop = new AbortController();
    const { signal } = stop;
    let timer: number | undefined;
    const step = async (): Promise<void> => {
      if (document.hidden)
        return document.addEventListener("visibilitychange", step, { once: true, signal });
      let pauseMs = everyMs;
      try {
        const data = await load({ signal, timeoutMs: answerMsMax });
        if (!signal.aborted) setState({ key, data });
      } catch (error) {
        if (signal.aborted) return;
        const problem = problemOf(error);
        const keeps = problem.kind !== "refused";
        setState((old) => ({ ...(keeps && old.key === key && old), key, problem }));
        if (problem.kind === "unreachable") pauseMs ??= retryMs;
        // The audit log records each refusal.
        if (!keeps) return;
      }
      if (pauseMs !== null && !signal.aborted) timer = setTimeout(step, pauseMs);
    };
    void step();
    return () => {
      stop.abort();
      clearTimeout(timer);
    };
  }, [key, round, changes, everyMs]);
  const { data, problem = null } = state.key === key ? state : {};
  return { data, problem, reload: () => setRound((last) => last + 1) };
}
