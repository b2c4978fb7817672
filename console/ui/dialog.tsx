/**
 * Modal dialogs. The browser keeps the focus inside, and Escape closes them.
 * @module
 */
import type { ComponentChildren } from "preact";
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { announceChange } from "../api/changes.ts";
import { drawRequestId } from "../api/client.ts";
import { type Problem, problemOf } from "../api/problem.ts";
import { Button, type ButtonProps, Field } from "./controls.tsx";
import type { Tone } from "./layout.tsx";
import { ProblemBanner } from "./states.tsx";
import { toast } from "./toast.tsx";

/** The message after an action. A plain text means success, so anything less must give its tone. */
export type Outcome = string | { readonly tone: Tone; readonly text: string };

function report(outcome: Outcome): void {
  if (typeof outcome === "string") toast(outcome);
  else toast(outcome.text, outcome.tone);
}

interface DialogProps {
  title: string;
  onClose: () => void;
  children?: ComponentChildren;
}

/** The dialog is open for as long as it is rendered. */
export function Dialog({ title, onClose, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const element = dialog.current;
    const opener = document.activeElement as HTMLElement | null;
    element?.showModal();
    element?.querySelector<HTMLElement>("input, select, textarea")?.focus();
    return () => {
      element?.close();
      opener?.focus();
    };
  }, []);
  // A dialog that has been removed reports its closing too, possibly after another has replaced it.
  const closed = ({ currentTarget }: Event) => (currentTarget as Element).isConnected && onClose();
  return (
    <dialog ref={dialog} aria-labelledby={id} onClose={closed}>
      <div class="stack">
        <header class="row between">
          <h2 id={id}>{title}</h2>
          <Button small kind="quiet" icon="close" label="Close" onClick={onClose} />
        </header>
        {children}
      </div>
    </dialog>
  );
}

interface ChangeProps extends DialogProps {
  /** Text of the button that makes the change. */
  verb: string;
  /** The name that the user must type to confirm a destructive change. */
  typed?: string | undefined;
  /** Makes the change. @returns the message for a toast. Errors are shown in the dialog. */
  run: (requestId: string) => Promise<Outcome>;
}

/**
 * Asks for confirmation before a change. If a response is lost, the retry uses the same request id.
 * The page is reloaded once a change has been attempted and the dialog is closed. An earlier reload
 * could remove the row that holds the dialog, and with it the error and the user's input.
 */
export function ChangeDialog({ title, onClose, children, verb, typed, run }: ChangeProps) {
  const requestId = useRef(drawRequestId());
  const [text, setText] = useState("");
  const [isBusy, setBusy] = useState(false);
  const [problem, setProblem] = useState<Problem | null>(null);
  const isOpen = useRef(true);
  const hasRun = useRef(false);
  useLayoutEffect(() => {
    return () => {
      isOpen.current = false;
      if (hasRun.current) announceChange();
    };
  }, []);
  const isReady = !isBusy && (typed === undefined || text === typed);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (!isReady) return;
    setBusy(true);
    setProblem(null);
    hasRun.current = true;
    try {
      report(await run(requestId.current));
      if (isOpen.current) onClose();
    } catch (error) {
      // The user may have closed the dialog while the change was running.
      if (!isOpen.current) return reportFailure(error);
      const found = problemOf(error);
      if (found.kind !== "unreachable" && found.code !== "ADMIN_OUTCOME_UNKNOWN")
        requestId.current = drawRequestId();
      setProblem(found);
      setBusy(false);
    } finally {
      if (!isOpen.current) announceChange();
    }
  };
  return (
    <Dialog title={title} onClose={onClose}>
      <form class="stack" onSubmit={submit}>
        {children}
        {typed !== undefined && (
          <Field mono label={`Type “${typed}” to confirm`} value={text} onValue={setText} />
        )}
        {problem !== null && <ProblemBanner problem={problem} />}
        <footer class="row end">
          <Button onClick={onClose}>{isBusy ? "Close" : "Cancel"}</Button>
          <Button submit kind={typed === undefined ? "primary" : "danger"} disabled={!isReady}>
            {isBusy && <span class="spinner" />}
            {verb}
          </Button>
        </footer>
      </form>
    </Dialog>
  );
}

/** A button that opens a dialog. */
export function Opener(props: ButtonProps & { dialog: (close: () => void) => ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button {...props} onClick={() => setOpen(true)} />
      {isOpen && props.dialog(() => setOpen(false))}
    </>
  );
}

/** Shows the error of a failed action in a toast. */
export function reportFailure(error: unknown): void {
  const { what, todo } = problemOf(error);
  toast(`${what} ${todo}`, "bad");
}

/** Runs a change that needs no confirmation, shows its outcome in a toast, and reloads the page. */
export function attempt(run: (requestId: string) => Promise<Outcome>): Promise<void> {
  return run(drawRequestId()).then(report, reportFailure).finally(announceChange);
}
