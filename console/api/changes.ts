/**
 * The signal that the database may have changed. `ChangeDialog` and `attempt` send it, and every
 * `usePoll` follows it, so no page has to know which of its parts a change affects.
 * @module
 */
import { useEffect, useState } from "preact/hooks";

const events = new EventTarget();

/** Reloads everything that the page shows. */
export function announceChange(): void {
  events.dispatchEvent(new Event("change"));
}

/** The number of changes that have been announced since the component appeared. */
export function useChangeCount(): number {
  const [count, setCount] = useState(0);
  useEffect(() => {
    const follow = () => setCount((last) => last + 1);
    events.addEventListener("change", follow);
    return () => events.removeEventListener("change", follow);
  }, []);
  return count;
}
