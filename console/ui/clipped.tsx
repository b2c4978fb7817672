/**
 * Text that may be too long for its place.
 * @module
 */
import { useState } from "preact/hooks";
import { Button } from "./controls.tsx";

/**
 * Shows the first `max` characters, and a button for the rest.
 * @param props.text - The whole text. Bytes must have been passed through `escaped`.
 */
export function Clipped({ text, max }: { text: string; max: number }) {
  const [isOpen, setOpen] = useState(false);
  if (text.length <= max) return <bdi>{text}</bdi>;
  const start = text.slice(0, max).replace(/\p{Surrogate}$/u, "");
  return (
    <span class="clipped">
      <bdi>{isOpen ? text : `${start}…`}</bdi>{" "}
      <Button small kind="quiet" onClick={() => setOpen(!isOpen)}>
        {isOpen ? "Show less" : "Show all"}
      </Button>
    </span>
  );
}
