/**
 * A check that runs on the node and streams its progress. It is cancelled when the user leaves the
 * page.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { announceChange } from "../api/changes.ts";
import { type Problem, problemOf, sentence } from "../api/problem.ts";
import { Button } from "./controls.tsx";
import { percent, plural } from "./format.ts";
import { Banner, Card, Progress, Prose } from "./layout.tsx";
import { ProblemBanner } from "./states.tsx";

export interface Step {
  /** Progress as a fraction between 0 and 1. */
  readonly part: number;
  /** The amount that was checked. It is null except in the last step. */
  readonly checked: string | null;
  readonly failures: number;
  readonly findings: readonly { readonly code: string; readonly place: string }[];
  /** What the check has left out. */
  readonly warnings?: readonly string[];
}

type Check = (signal: AbortSignal) => AsyncIterable<Step>;

const openMax = 10;

function Outcome({ step: { checked, failures, findings, warnings = [] } }: { step: Step }) {
  const omissions = warnings.map((text) => <p key={text}>{sentence(text)}</p>);
  if (failures === 0)
    return warnings.length === 0 ? (
      <Banner tone="good" title="No corruption was found.">
        {checked}
      </Banner>
    ) : (
      <Banner tone="warn" title="The check found no fault, but it did not cover everything.">
        {omissions}
        {checked}
      </Banner>
    );
  const lines = findings.map(({ code, place }, n) => (
    <p key={n}>
      <code>
        {code} {place}
      </code>
    </p>
  ));
  return (
    <Banner tone="bad" title={`The check found ${plural(failures, "fault")}.`}>
      <Prose text="Do not delete anything. docs/errors.md explains what to do for each code." />
      {lines.slice(0, openMax)}
      {lines.length > openMax && (
        <details>
          <summary>{plural(lines.length - openMax, "more fault")}</summary>
          {lines.slice(openMax)}
        </details>
      )}
      {failures > lines.length && <p>Only the first {lines.length} faults are listed.</p>}
      {omissions}
    </Banner>
  );
}

/** @param props.checks - Keyed by button label. */
export function Verification(props: {
  title: string;
  note: string;
  checks: Record<string, Check>;
}) {
  const [step, setStep] = useState<Step | null>(null);
  const [problem, setProblem] = useState<Problem | null>(null);
  const stop = useRef<AbortController | null>(null);
  useEffect(() => () => stop.current?.abort(), []);
  const run = async (check: Check) => {
    stop.current = new AbortController();
    const { signal } = stop.current;
    setProblem(null);
    setStep({ part: 0, checked: null, failures: 0, findings: [] });
    try {
      let isComplete = false;
      for await (const next of check(signal)) {
        setStep(next);
        isComplete = next.checked !== null;
      }
      if (!isComplete) throw new Error("The check ended before it was complete. Run it again");
      // The findings affect the alarms, and the times that can be restored.
      announceChange();
    } catch (error) {
      setStep(null);
      if (!signal.aborted) setProblem(problemOf(error));
    }
  };
  const isRunning = step?.checked === null;
  const starts = Object.entries(props.checks).map(([text, check]) => (
    <Button key={text} needs="admin" onClick={() => run(check)}>
      {text}
    </Button>
  ));
  const cancel = <Button onClick={() => stop.current?.abort()}>Cancel</Button>;
  return (
    <Card title={props.title} note={props.note} actions={isRunning ? cancel : starts}>
      {isRunning && <Progress label="Checking" part={step.part} note={percent(step.part)} />}
      {step !== null && !isRunning && <Outcome step={step} />}
      {problem !== null && <ProblemBanner problem={problem} />}
    </Card>
  );
}
