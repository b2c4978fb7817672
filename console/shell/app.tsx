/**
 * Logs in with the token in the URL, and shows the login form or the pages. The token is in the
 * fragment (after `#`), so the browser never sends it, and it is removed from the URL immediately.
 * @module
 */
import { useEffect, useState } from "preact/hooks";
import { usePoll } from "../api/poll.ts";
import { type Problem, problemOf, sessionEvents } from "../api/problem.ts";
import { logIn, SessionContext, sessions } from "../api/session.ts";
import { LoginPage } from "../ui/login.tsx";
import { Loaded, Loading } from "../ui/states.tsx";
import { Toasts } from "../ui/toast.tsx";
import { applyTheme, Frame } from "./frame.tsx";

const sessionEveryMs = 10_000;

function Gate({ problem }: { problem: Problem | null }) {
  const poll = usePoll((options) => sessions.getSession({}, options), [], sessionEveryMs);
  useEffect(() => {
    sessionEvents.addEventListener("doubt", poll.reload);
    return () => sessionEvents.removeEventListener("doubt", poll.reload);
  }, []);
  if (poll.data === undefined)
    return (
      <main class="login">
        <Loaded poll={poll}>{() => null}</Loaded>
      </main>
    );
  const { user, defaultIsOpen, rights } = poll.data;
  return (
    <SessionContext.Provider value={{ user, defaultIsOpen, may: (one) => rights.includes(one) }}>
      {rights.length === 0 ? <LoginPage problem={problem} /> : <Frame />}
    </SessionContext.Provider>
  );
}

export function App() {
  // Undefined while the token is being checked.
  const [problem, setProblem] = useState<Problem | null>();
  useEffect(() => {
    const takeToken = (): boolean => {
      const fragment = new URLSearchParams(location.hash.slice(1));
      const token = fragment.get("token");
      const user = fragment.get("user");
      if (!token) return false;
      history.replaceState(null, "", `${location.pathname}${location.search}`);
      logIn({ token })
        // If the user needs a password, the pages that show data ask for it.
        .then(() => (user ? logIn({ user, password: "" }).catch(() => {}) : undefined))
        .then(() => null, problemOf)
        .then(setProblem, reportError);
      return true;
    };
    applyTheme();
    if (!takeToken()) setProblem(null);
    addEventListener("hashchange", takeToken);
  }, []);
  return (
    <>
      {problem === undefined ? <Loading /> : <Gate problem={problem} />}
      <Toasts />
    </>
  );
}
