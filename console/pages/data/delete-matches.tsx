/**
 * Deletes all keys that match a search. Hazard: the list shows only the keys found so far, so the
 * dialog counts all matches itself, and says so until it has finished. Once it shows an exact
 * number, it deletes only the keys that it has counted.
 * @module
 */
import { useEffect, useMemo, useState } from "preact/hooks";
import { type Problem, problemOf } from "../../api/problem.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { ChangeDialog, type Outcome } from "../../ui/dialog.tsx";
import { count, plural } from "../../ui/format.ts";
import { Progress } from "../../ui/layout.tsx";
import { ProblemBanner } from "../../ui/states.tsx";
import { type Bytes, escaped, utf8 } from "./bytes.ts";
import { readingsOf } from "./filter.ts";
import { typedFor } from "./forms.tsx";
import type { Redis } from "./redis.ts";
import { allMatches, type Search } from "./scan.ts";

interface Tally {
  readonly keys: number;
  /** The completed fraction of the scan. It is 1 only after the last call. */
  readonly part: number;
}

interface Count extends Tally {
  /** The counted keys, once the count is complete, unless their names exceed `namesBytesMax`. */
  readonly names?: ReadonlySet<Bytes>;
}

const nothing: Count = { keys: 0, part: 0 };
const namesBytesMax = 32 * 2 ** 20;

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
      setFound(nothing);
      setProblem(null);
      const names = new Set<Bytes>();
      let keys = 0;
      let bytes = 0;
      for await (const page of allMatches(redis, search)) {
        if (stop.signal.aborted) return;
        keys += page.names.length;
        for (const name of page.names) {
          bytes += name.length;
          if (bytes <= namesBytesMax) names.add(name);
        }
        const isKept = page.part === 1 && bytes <= namesBytesMax;
        setFound({ keys, part: page.part, ...(isKept && { names }) });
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
  counted: Count["names"],
  signal: AbortSignal,
  report: (deleted: Tally) => void,
): Promise<Outcome> {
  let keys = 0;
  let skipped = 0;
  let newer = 0;
  try {
    for await (const page of allMatches(redis, search)) {
      if (signal.aborted)
        return { tone: "warn", text: `Stopped after ${plural(keys, "key")}. Others may remain.` };
      const commands = page.names
        .filter((name) => counted?.has(name) ?? true)
        .map((name) => ["DEL", name]);
      newer += page.names.length - commands.length;
      const replies = await redis.all(commands, { confirmed: true });
      keys += replies.filter(({ text }) => text === "1").length;
      skipped += page.skipped;
      report({ keys, part: page.part });
      const failed = replies.find(({ kind }) => kind === "error");
      if (failed !== undefined) throw new Error(escaped(failed.text));
    }
  } catch (error) {
    const { what, kind, code } = problemOf(error);
    const isInDoubt = kind === "unreachable" || code !== "";
    const amount = `${isInDoubt ? "at least" : "only"} ${plural(keys, "key")}`;
    throw new Error(`The deletion failed after ${amount}. ${what}`);
  }
  const text = `Deleted ${plural(keys, "key")}.`;
  const kept = [
    newer > 0 && `Kept ${plural(newer, "key")} that appeared after the count.`,
    skipped > 0 && `${count(skipped)} with very long names were kept.`,
  ].filter((one) => one !== false);
  return kept.length === 0 ? text : { tone: "warn", text: [text, ...kept].join(" ") };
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
      return await deleteAll(props, found.names, closed.signal, setDeleted);
    } finally {
      setDeleted(null);
      onDone();
    }
  };
  const isCounted = found.part === 1;
  return (
    <ChangeDialog
      title={`Delete ${found.names === undefined ? "at least " : ""}${plural(found.keys, "key")}`}
      run={run}
      verb="Delete"
      typed={typedFor(utf8(search.text))}
      onClose={onClose}
    >
      <p>
        All keys{search.type && ` of the type ${search.type}`} that{" "}
        {search.isPattern ? "match" : "begin with"}{" "}
        {(search.isPattern ? [search.text] : readingsOf(search.text).map(escaped)).map(
          (text, n) => (
            <span key={text}>
              {n > 0 && " or "}
              <code>
                <Clipped text={text} max={200} />
              </code>
            </span>
          ),
        )}{" "}
        will be deleted, including those that the list does not show yet. This cannot be undone.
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
