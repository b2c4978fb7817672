/**
 * The states of loaded data: loading, empty, refused, failed, and node unreachable.
 * @module
 */
import type { ComponentChildren } from "preact";
import type { Poll } from "../api/poll.ts";
import type { Problem } from "../api/problem.ts";
import { Button } from "./controls.tsx";
import { Icon, type IconName } from "./icon.tsx";
import { Banner, Prose } from "./layout.tsx";

export function Empty(props: { title: string; icon?: IconName; children?: ComponentChildren }) {
  return (
    <div class="empty">
      {props.icon && <Icon name={props.icon} />}
      <strong>{props.title}</strong>
      {props.children}
    </div>
  );
}

export function Loading() {
  return (
    <div class="empty loading" role="status">
      <span class="spinner" />
      Loading…
    </div>
  );
}

export function ProblemBanner(props: { problem: Problem; actions?: ComponentChildren }) {
  const { kind, what, todo, code } = props.problem;
  return (
    <Banner quotes tone={kind === "refused" ? "warn" : "bad"} title={what} actions={props.actions}>
      <Prose text={todo} /> {code !== "" && <code>{code}</code>}
    </Banner>
  );
}

/** Shows polled data. After a failure, the last data stays visible and is marked as stale. */
export function Loaded<T>(props: { poll: Poll<T>; children: (data: T) => ComponentChildren }) {
  const { data, problem, reload } = props.poll;
  if (data === undefined && problem === null) return <Loading />;
  const old = data === undefined ? "" : " The values below are out of date.";
  const lost =
    problem?.kind === "unreachable" && "Check that it is running. The console will keep trying.";
  return (
    <>
      {problem !== null && (
        <ProblemBanner
          problem={{ ...problem, todo: `${lost || problem.todo}${old}` }}
          actions={<Button onClick={reload}>Try again</Button>}
        />
      )}
      {data !== undefined && (
        <div class={problem === null ? "contents" : "contents stale"}>{props.children(data)}</div>
      )}
    </>
  );
}
