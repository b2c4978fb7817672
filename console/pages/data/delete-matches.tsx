/**
 * Deletes all keys that match a search. Hazard: the list shows only the keys found so far, so the
 * dialog counts all matches itself, and says so until it has finished.
 * @module
 */
import { useEffect, useMemo, useState } from "preact/hooks";
import { type Problem, problemOf } from "../../api/problem.ts";
import { ChangeDialog, type Outcome } from "../../ui/dialog.tsx";
import { count, plural } from "../../ui/format.ts";
import { Progress } from "../../ui/layout.tsx";
import { ProblemBanner } from "../../ui/states.tsx";
import { escaped, shortened } from "./bytes.ts";
import { typedFor } from "./forms.tsx";
import type { Redis } from "./redis.ts";
import { allMatches, type Search } from "./scan.ts";
import { patternOf } from "./tree.ts";

interface Tally {
  readonly keys: number;
  /** The completed fraction of the scan. It is 1 only after the last call. */
  readonly part: number;
}

const nothing: Tally = { keys: 0, part: 0 };

interface DeleteProps {
  redis: Redis;
  search: Search;
  onDone: () => void;
  onClose: () => void;
}

function useCount(redis: Redis, search: Search, isPaused: boolean) {
  const [found, setFound] = useState(nothing);
  const [problem, setProblem] = useState<Problem | null>(null);
  useEffect(() => {
    const stop = new AbortController();
    const run = async () => {
      let keys = 0;
      for await (const { names, part } of allMatches(redis, search)) {
        if (stop.signal.aborted) return;
        keys += names.length;
        setFound({ keys, part });
      }
    };
    if (!isPaused) run().catch((error) => setProblem(problemOf(error)));
    return () => stop.abort();
  }, [isPaused]);
  return { found, problem };
}

/** @throws an error that tells how many keys were deleted before the failure. */
async function deleteAll(
  { redis, search }: DeleteProps,
  signal: AbortSignal,
  report: (deleted: Tally) => void,
): Promise<Outcome> {
  let keys = 0;
  let skipped = 0;
  try {
    for await (const page of allMatches(redis, search)) {
      if (signal.aborted)
        return { tone: "warn", text: `Stopped after ${plural(keys, "key")}. Others may remain.` };
      const commands = page.names.map((name) => ["DEL", name]);
      const replies = await redis.all(commands, { confirmed: true });
      keys += replies.filter(({ text }) => text === "1").length;
      skipped += page.skipped;
      report({ keys, part: page.part });
      const failed = replies.find(({ kind }) => kind === "error");
      if (failed !== undefined) throw new Error(escaped(failed.text));
    }
  } catch (error) {
    const { what, kind } = problemOf(error);
    const amount = `${kind === "unreachable" ? "at least" : "only"} ${plural(keys, "key")}`;
    throw new Error(`The deletion failed after ${amount}. ${what}`);
  }
  const text = `Deleted ${plural(keys, "key")}.`;
  if (skipped === 0) return text;
  return { tone: "warn", text: `${text} ${count(skipped)} with very long names were kept.` };
}

export function DeleteMatches(props: DeleteProps) {
  const { redis, search, onDone, onClose } = props;
  const [deleted, setDeleted] = useState<Tally | null>(null);
  const { found, problem } = useCount(redis, search, deleted !== null);
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), []);
  const run = async () => {
    setDeleted(nothing);
    try {
      return await deleteAll(props, closed.signal, setDeleted);
    } finally {
      setDeleted(null);
      onDone();
    }
  };
  const isCounted = found.part === 1;
  return (
    <ChangeDialog
      title={`Delete ${isCounted ? "" : "at least "}${plural(found.keys, "key")}`}
      run={run}
      verb="Delete"
      typed={typedFor(search.text)}
      onClose={onClose}
    >
      <p>
        All keys{search.type && ` of the type ${search.type}`} that match{" "}
        <code>{shortened(patternOf(search.text))}</code> will be deleted, including those that the
        list does not show yet. This cannot be undone.
      </p>
      {deleted !== null ? (
        <Progress label="Deleting" part={deleted.part} note={plural(deleted.keys, "key")} />
      ) : problem !== null ? (
        <ProblemBanner problem={problem} />
      ) : (
        !isCounted && <Progress label="Counting the matches" part={found.part} />
      )}
    </ChangeDialog>
  );
}
