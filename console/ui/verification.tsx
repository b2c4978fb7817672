/**
 * A check that runs on the node and streams its progress. It is cancelled when the user leaves the
 * page.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { type Problem, problemOf } from "../api/problem.ts";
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
}

type Check = (signal: AbortSignal) => AsyncIterable<Step>;

function Outcome({ step: { checked, failures, findings } }: { step: Step }) {
  if (failures === 0)
    return (
      <Banner tone="good" title="No corruption was found.">
        {checked}
      </Banner>
    );
  return (
    <Banner tone="bad" title={`The check found ${plural(failures, "fault")}.`}>
      <Prose text="Do not delete anything. docs/errors.md explains what to do for each code." />
      {findings.slice(0, 10).map(({ code, place }) => (
        <p key={place}>
          <code>
            {code} {place}
          </code>
        </p>
      ))}
      {failures > Math.min(findings.length, 10) && <p>Only the first faults are listed.</p>}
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
