/**
 * Short messages about the result of an action. Screen readers announce them. They may quote users'
 * text, so backticks have no meaning.
 * @module
 */
import { useState } from "preact/hooks";
import { Icon } from "./icon.tsx";
import { GuideLinks, type Tone } from "./layout.tsx";

const shownMs = 6000;
const shownMax = 3;

interface Toast {
  readonly text: string;
  readonly tone: Tone;
}

let update: (change: (all: Toast[]) => Toast[]) => void = () => {};

export function toast(text: string, tone: Tone = "good"): void {
  const added = { text, tone };
  update((all) => [...all.filter((one) => one.text !== text), added].slice(-shownMax));
  const remove = () => update((all) => all.filter((one) => one !== added));
  setTimeout(remove, tone === "good" ? shownMs : 3 * shownMs);
}

export function Toasts() {
  const [all, setAll] = useState<Toast[]>([]);
  update = setAll;
  return (
    <div class="toasts" role="status">
      {all.map(({ text, tone }) => (
        <div key={text} class={`toast ${tone}`}>
          <Icon name={tone} />
          <span>
            <GuideLinks text={text} />
          </span>
        </div>
      ))}
    </div>
  );
}
