/**
 * The Analysis page: which prefixes and keys take up the space, and when they expire.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import { untilLogout, useKeptState } from "../../api/session.ts";
import { Clipped } from "../../ui/clipped.tsx";
import { Button, Field, Select } from "../../ui/controls.tsx";
import { bytes, count, percent, plural, time } from "../../ui/format.ts";
import { Banner, Card, Page, Progress, Stat } from "../../ui/layout.tsx";
import { Empty, ProblemBanner } from "../../ui/states.tsx";
import { noFilter } from "../data/filter.ts";
import { DataInfoPage, FilterKind } from "../data/parts.tsx";
import { Redis } from "../data/redis.ts";
import { AnalysisRun, analysisCommands } from "./run.ts";
import { Biggest, Distributions, Prefixes } from "./tables.tsx";

const note = "Only the keys that your user's ACL rules permit are counted.";
const redrawMs = 500;

function Status({ run }: { run: AnalysisRun }) {
  const { state, part, problem, omitted } = run;
  return (
    <>
      {state === "running" && (
        <Card title="Analyzing" note="You can visit other pages in the meantime.">
          <Progress label="Keys scanned" part={part} note={percent(part)} />
        </Card>
      )}
      {problem !== null && <ProblemBanner problem={problem} />}
      {(state === "stopped" || state === "failed") && (
        <Banner
          tone="warn"
          title={`The analysis is incomplete: it covers about ${percent(part)} of the keys.`}
        >
          Keys are scanned in a random order, so the shares are estimates for the whole database.
        </Banner>
      )}
      {omitted > 0 && (
        <Banner tone="warn" title={`The figures leave out ${plural(omitted, "key")}.`}>
          Your user may not read these keys, they cannot be read now, or their names exceed 64 KiB.
        </Banner>
      )}
    </>
  );
}

function Results({ run }: { run: AnalysisRun }) {
  const { tally, state, search, startedMs, redis } = run;
  const { keys, expiring } = tally.root;
  const isWhole = state === "complete" && run.omitted === 0;
  const suffix = isWhole ? "" : state === "running" ? ", so far" : ", incomplete";
  const scope = search.text === "" ? "" : search.isPattern ? ", matching " : ", beginning with ";
  return (
    <>
      <Status run={run} />
      <div class="stats">
        <Stat
          label={`Keys${suffix}`}
          value={count(keys)}
          note={
            <>
              database {redis.database}
              {scope}
              <Clipped text={search.text} max={40} />
            </>
          }
        />
        <Stat label={`Size${suffix}`} value={bytes(tally.root.bytes)} note="by MEMORY USAGE" />
        <Stat
          label={`Without a TTL${suffix}`}
          value={count(keys - expiring)}
          note={`${bytes(tally.byTtl[0].bytes)} never expire`}
        />
        <Stat
          label="Started"
          value={time(startedMs).slice(11)}
          note={time(startedMs).slice(0, 10)}
        />
      </div>
      <Prefixes tally={tally} suffix={suffix} />
      <Distributions tally={tally} suffix={suffix} />
      <Biggest tally={tally} suffix={suffix} database={redis.database} />
    </>
  );
}

function NotStarted({ isPermitted }: { isPermitted: boolean }) {
  if (!isPermitted)
    return (
      <Banner tone="warn" title="Your user is not allowed to run an analysis.">
        It requires the commands {analysisCommands.join(", ")}.
      </Banner>
    );
  return (
    <div class="card">
      <Empty icon="chart" title="See what takes up the space">
        <p>
          An analysis reads every key in the background, and shows the size and the number of keys
          by prefix, the biggest keys, and when keys expire.
        </p>
      </Empty>
    </div>
  );
}

function Analyzer({ info }: Pick<Redis, "info">) {
  const [run, setRun] = useKeptState<AnalysisRun | null>("analysis", null);
  const [database, setDatabase] = useState(run?.redis.database ?? 0);
  const [filter, setFilter] = useState(run?.search ?? noFilter);
  const [, redraw] = useState(0);
  const isRunning = run?.state === "running";
  useEffect(() => {
    const timer = isRunning ? setInterval(() => redraw(Date.now()), redrawMs) : undefined;
    return () => clearInterval(timer);
  }, [isRunning]);
  const redis = new Redis(info, database);
  const isPermitted = redis.permits(...analysisCommands);
  const start = (event: Event) => {
    event.preventDefault();
    run?.stop();
    setRun(new AnalysisRun(redis, filter, untilLogout()));
  };
  const databases = Array.from({ length: info.databases }, (_, n) => [n, `Database ${n}`] as const);
  const actions = (
    <form class="toolbar" onSubmit={start}>
      {databases.length > 1 && (
        <Select label="Database" value={database} onValue={setDatabase} options={databases} />
      )}
      <Field
        label="Prefix or pattern"
        placeholder="All keys"
        value={filter.text}
        onValue={(text) => setFilter({ ...filter, text })}
      />
      <FilterKind
        literal="Prefix"
        filter={filter}
        onValue={(isPattern) => setFilter({ ...filter, isPattern })}
      />
      {isRunning && <Button onClick={() => run.stop()}>Stop</Button>}
      <Button submit kind="primary" lacks={redis.lacks(...analysisCommands)} disabled={isRunning}>
        Analyze
      </Button>
    </form>
  );
  return (
    <Page title="Analysis" note={note} actions={actions}>
      {run === null ? (
        <NotStarted isPermitted={isPermitted} />
      ) : (
        <Results key={run.startedMs} run={run} />
      )}
    </Page>
  );
}

export const Analysis = () => <DataInfoPage title="Analysis" note={note} view={Analyzer} />;
