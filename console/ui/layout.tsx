/**
 * Page layout components. For rows and columns, use the classes `stack`, `row` and `grid`.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useId } from "preact/hooks";
import { rootPath } from "../api/root.ts";
import { Icon } from "./icon.tsx";

export type Tone = "good" | "warn" | "bad" | "info" | "neutral";

interface Titled {
  title: string;
  /** A one-sentence description shown below the title. */
  note?: ComponentChildren;
  /** Controls shown next to the title. */
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

export function Page({ title, note, actions, children }: Titled) {
  return (
    <div class="stack">
      <header class="heading">
        <div>
          <h1>{title}</h1>
          {note && <p class="muted">{note}</p>}
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </div>
  );
}

/** A `Table` that is a direct child extends to the edges. */
export function Card({ title, note, actions, children }: Titled) {
  const id = useId();
  return (
    <section class="card" aria-labelledby={id}>
      <header class="heading">
        <div>
          <h2 id={id}>{title}</h2>
          {note && <p class="muted">{note}</p>}
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </section>
  );
}

/** Displays a prominent number. Several can be grouped in a `<div class="stats">`. */
export function Stat(props: { label: string; value: ComponentChildren; note?: ComponentChildren }) {
  return (
    <div class="stat">
      <span class="muted">{props.label}</span>
      <strong>{props.value}</strong>
      {props.note && <small class="muted">{props.note}</small>}
    </div>
  );
}

export function Badge({
  tone = "neutral",
  children,
}: {
  tone?: Tone;
  children: ComponentChildren;
}) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Text in which the path of a guide is a link to it. */
export function GuideLinks({ text }: { text: string }) {
  const parts = text.split(/(\b[Dd]ocs\/[\w/-]+\.md(?:#[\w-]+)?)/).map((part, n) => {
    if (n % 2 === 0) return part;
    const path = part.replace(/^D/, "d");
    return (
      <a key={n} href={rootPath + path} target="_blank" rel="noopener">
        {path}
      </a>
    );
  });
  return <>{parts}</>;
}

/** The same for text in which `backticks` mark code. */
export function Prose({ text }: { text: string }) {
  const render = (part: string, n: number) =>
    n % 2 === 0 ? <GuideLinks key={n} text={part} /> : <code key={n}>{part}</code>;
  return <>{text.split("`").map(render)}</>;
}

interface BannerProps extends Omit<Titled, "note"> {
  tone: Tone;
  /** Set if the title may quote users' text, whose backticks do not mark code. */
  quotes?: boolean;
}

export function Banner({ tone, title, quotes, actions, children }: BannerProps) {
  return (
    <div class={`banner ${tone}`} role={tone === "bad" ? "alert" : "status"}>
      <Icon name={tone} />
      <div>
        <strong>{quotes ? <GuideLinks text={title} /> : <Prose text={title} />}</strong>
        {children && <div>{children}</div>}
      </div>
      {actions}
    </div>
  );
}

/** Names and values in two columns. */
export function Facts({ rows }: { rows: readonly (readonly [string, ComponentChildren])[] }) {
  return (
    <dl class="facts">
      {rows.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** @param props.part - A fraction between 0 and 1, or null if it is unknown. */
export function Progress(props: { label: string; part: number | null; note?: ComponentChildren }) {
  const { label, part, note } = props;
  return (
    <div class="progress">
      <div class="row between">
        <span>{label}</span>
        <span class="muted">{note}</span>
      </div>
      {part === null ? (
        <progress key="unknown" aria-label={label} />
      ) : (
        <progress aria-label={label} value={Number.isFinite(part) ? part : 0} />
      )}
    </div>
  );
}
