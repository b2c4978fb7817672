/**
 * A command line with hints. Its history and replies are kept only in the page's memory.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import type { CommandHint } from "../../../src/proto/strongroom/admin/v1/data_pb.ts";
import { announceChange } from "../../api/changes.ts";
import { problemOf } from "../../api/problem.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, Select } from "../../ui/controls.tsx";
import { ChangeDialog, type Outcome } from "../../ui/dialog.tsx";
import { bytes, count } from "../../ui/format.ts";
import { Card, GuideLinks } from "../../ui/layout.tsx";
import { type Bytes, escaped, quoted, wordsOf } from "./bytes.ts";
import { isCut, type Redis, type Reply } from "./redis.ts";

const historyMax = 100;
const itemsShownMax = 1000;
const previewBytes = 64 * 1024;
const hintsShownMax = 5;
/** These commands reply with multi-line text. */
const prose = /^(INFO|LOLWUT|CLIENT (LIST|INFO)|CLUSTER (INFO|NODES)|\w+ (DOCTOR|GRAPH))$/;

interface Exchange {
  readonly id: number;
  readonly line: string;
  readonly output: string;
  readonly failed: boolean;
}

/** The lines of a reply, as redis-cli prints them. */
function linesOf(reply: Reply): string[] {
  const { kind, text, length } = reply;
  if (kind === "status") return [escaped(text)];
  if (kind === "string") return [quoted(text) + (isCut(reply) ? `… (${bytes(length)})` : "")];
  if (kind !== "array") return [`(${kind}) ${escaped(text)}`.trim()];
  const items = reply.items.slice(0, itemsShownMax);
  const width = String(items.length).length;
  const lines = items.flatMap((item, n) =>
    linesOf(item).map((line, at) => (at === 0 ? `${n + 1}) ` : "").padStart(width + 2) + line),
  );
  if (length > items.length) lines.push(`… and ${count(length - items.length)} more`);
  return length === 0 ? ["(empty array)"] : lines;
}

/** The command that these words refer to. A subcommand takes precedence over its container. */
function commandOf({ info }: Redis, words: readonly string[]): CommandHint | undefined {
  const named = (length: number) =>
    info.commands.find(({ name }) => name === words.slice(0, length).join(" ").toUpperCase());
  return named(2) ?? named(1);
}

const calledBy = (redis: Redis, line: string): CommandHint | undefined =>
  commandOf(redis, line.trim().replace(/["']/g, "").split(/\s+/));

/**
 * Returns the commands that start with the typed text, or else the command that the text invokes.
 */
function hintsOf(redis: Redis, line: string): CommandHint[] {
  const typed = line.trimStart().replace(/\s+/g, " ").toUpperCase();
  if (typed === "") return [];
  const begun = redis.info.commands
    .filter(({ name }) => name.startsWith(typed))
    .sort((one, other) => one.name.length - other.name.length);
  const called = calledBy(redis, line);
  return begun.length > 0 || called === undefined ? begun : [called];
}

function Prompt({ redis, onLine }: { redis: Redis; onLine: (line: string) => void }) {
  const [line, setLine] = useState("");
  const history = useRef({ lines: [] as string[], at: 0 }).current;
  const hints = hintsOf(redis, line);
  const submit = (event: Event) => {
    event.preventDefault();
    if (line.trim() === "") return;
    history.lines = [...history.lines.filter((old) => old !== line), line].slice(-historyMax);
    history.at = history.lines.length;
    setLine("");
    onLine(line);
  };
  const press = (event: KeyboardEvent) => {
    const step = { ArrowUp: -1, ArrowDown: 1 }[event.key];
    // Tab moves the focus out of the field if there is nothing to complete.
    const completes = event.key === "Tab" && !event.shiftKey;
    if (step !== undefined) {
      history.at = Math.max(0, Math.min(history.lines.length, history.at + step));
      setLine(history.lines[history.at] ?? "");
    } else if (completes && hints[0]?.name.length > line.trim().length)
      setLine(`${hints[0].name} `);
    else return;
    event.preventDefault();
  };
  return (
    <>
      <form class="toolbar prompt" onSubmit={submit}>
        <div class="field">
          <input
            class="mono"
            autocomplete="off"
            autocapitalize="off"
            spellcheck={false}
            aria-label="Command"
            aria-describedby="command-hints"
            placeholder="For example: HGETALL user:7"
            value={line}
            onInput={(event) => setLine(event.currentTarget.value)}
            onKeyDown={press}
          />
        </div>
        <Button submit>Run</Button>
      </form>
      <div id="command-hints" class="hints">
        {hints.slice(0, hintsShownMax).map(({ name, syntax, summary, permitted }) => (
          <p key={name}>
            <code>
              <strong>{name}</strong> {syntax}
            </code>{" "}
            <span class="muted">
              {summary}.{permitted ? "" : " Your user is not allowed to run it."}
            </span>
          </p>
        ))}
        {hints.length === 0 && (
          <p class="muted">Tab completes a name. The up and down arrows show earlier commands.</p>
        )}
      </div>
    </>
  );
}

async function exchange(redis: Redis, words: readonly Bytes[], group: number, confirmed: boolean) {
  const [reply] = await redis.all([words], { group, previewBytes, confirmed });
  const isProse = reply.kind === "string" && prose.test(commandOf(redis, words)?.name ?? "");
  const lines = isProse ? reply.text.trimEnd().split(/\r?\n/).map(escaped) : linesOf(reply);
  if (isProse && isCut(reply)) lines.push(`… (${bytes(reply.length)})`);
  return { output: lines.join("\n"), failed: reply.kind === "error" };
}

const outcomeOf = (result: Pick<Exchange, "failed" | "output"> | null): Outcome =>
  result?.failed
    ? { tone: "bad", text: result.output.replace(/(?<=^.{400}).+/s, "…") }
    : "The command has run.";

export function CommandLine({ redis, onWrite }: { redis: Redis; onWrite: () => void }) {
  const { groups } = redis.info;
  const [group, setGroup] = useState(groups[0]);
  const [log, setLog] = useState<readonly Exchange[]>([]);
  const [asked, setAsked] = useState<{ line: string; name: string } | null>(null);
  const order = useRef({ id: 0, last: Promise.resolve<unknown>(null) }).current;
  const output = useRef<HTMLDivElement>(null);
  useEffect(() => output.current?.scrollTo(0, output.current.scrollHeight), [log]);
  const run = (line: string, confirmed: boolean) => {
    const id = order.id++;
    setLog((old) => [...old, { id, line, output: "…", failed: false }].slice(-historyMax));
    const done = order.last
      .then(() => exchange(redis, wordsOf(line), group, confirmed))
      .catch((error) => {
        const { code, what, todo } = problemOf(error);
        // The node decides what needs a confirmation, because it also knows what is forbidden.
        if (code !== "DATA_UNCONFIRMED") return { output: `${what} ${todo}`, failed: true };
        setAsked({ line, name: commandOf(redis, wordsOf(line))?.name ?? "command" });
        return null;
      })
      .then((result) => {
        const answered = (one: Exchange) => (result === null ? [] : { ...one, ...result });
        setLog((old) => old.flatMap((one) => (one.id === id ? answered(one) : one)));
        if (result !== null && calledBy(redis, line)?.changes) {
          onWrite();
          announceChange();
        }
        return result;
      });
    order.last = done;
    return done;
  };
  const options = groups.toSorted((a, b) => a - b).map((one) => [one, `Group ${one}`] as const);
  const actions = (
    <div class="toolbar">
      {groups.length > 1 && (
        <Select label="Group" options={options} value={group} onValue={setGroup} />
      )}
      {log.length > 0 && <Button onClick={() => setLog([])}>Clear</Button>}
    </div>
  );
  const note = groups.length > 1 && "A command without keys runs only in the chosen group.";
  return (
    <Card title="Command line" note={note} actions={actions}>
      {log.length > 0 && (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it.
        <div ref={output} class="replies" role="log" aria-label="Replies" tabIndex={0}>
          {log.map(({ id, line, output: text, failed }) => (
            <pre key={id}>
              <strong>{`> ${line}\n`}</strong>
              <span class={failed ? "invalid" : ""}>
                {failed ? <GuideLinks text={text} /> : text}
              </span>
            </pre>
          ))}
        </div>
      )}
      <Prompt redis={redis} onLine={(line) => void run(line, false)} />
      {asked !== null && (
        <ChangeDialog
          key={asked.line}
          title={`Run ${asked.name}`}
          verb="Run"
          typed={asked.name}
          onClose={() => setAsked(null)}
          run={() => run(asked.line, true).then(outcomeOf)}
        >
          <p>This command deletes data and cannot be undone.</p>
          <code>
            <Clipped text={asked.line} max={400} />
          </code>
        </ChangeDialog>
      )}
    </Card>
  );
}
