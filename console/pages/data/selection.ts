/**
 * Keeps the selected key and the page's address in step, so that a reload, the Back button and a
 * copied link all lead to the same key.
 * @module
 */
import { useEffect, useRef, useState } from "preact/hooks";
import { reportFailure } from "../../ui/dialog.tsx";
import { toast } from "../../ui/toast.tsx";
import type { Bytes } from "./bytes.ts";
import { addressOf, currentToken, fragmentOf } from "./key-link.tsx";

interface Selection {
  readonly database: number;
  readonly name: Bytes | null;
}

const noKey = "#/data";
const expired = "This link has expired, or your user may not access its key.";

export function useSelection(): [Selection, (to: Selection) => void] {
  const [selection, setSelection] = useState<Selection>({ database: 0, name: null });
  /** Incremented by each change, so that a late response for an earlier one is ignored. */
  const changes = useRef(0);
  useEffect(() => {
    const follow = async () => {
      const change = ++changes.current;
      const token = currentToken();
      const address = token === "" ? null : await addressOf(token);
      if (change !== changes.current) return;
      if (token !== "" && address === null) toast(expired, "warn");
      setSelection((last) => address ?? { ...last, name: null });
    };
    const stop = new AbortController();
    const listener = () => void follow().catch(reportFailure);
    addEventListener("hashchange", listener, { signal: stop.signal });
    listener();
    return () => {
      changes.current++;
      stop.abort();
    };
  }, []);
  const select = async (to: Selection) => {
    const change = ++changes.current;
    const { database, name } = to;
    setSelection(to);
    // Without a link the key is still shown, and its own view reports an unreachable node.
    const hash = name === null ? noKey : await fragmentOf({ database, name }).catch(() => noKey);
    if (change === changes.current && hash !== location.hash) history.pushState(null, "", hash);
  };
  return [selection, (to) => void select(to)];
}
