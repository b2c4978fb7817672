/**
 * The ACL login form, for an unauthenticated client or an operator who wants to see data.
 * @module
 */
import { useState } from "preact/hooks";
import { type Problem, problemOf } from "../api/problem.ts";
import { rootPath } from "../api/root.ts";
import { logIn, useSession } from "../api/session.ts";
import { Button, Copyable, Field } from "./controls.tsx";
import { Banner, Card } from "./layout.tsx";
import { ProblemBanner } from "./states.tsx";

function LoginForm() {
  const { defaultIsOpen } = useSession();
  const [user, setUser] = useState("");
  const [password, setPassword] = useState("");
  const [problem, setProblem] = useState<Problem | null>(null);
  const send = (name: string) => {
    setPassword("");
    logIn({ user: name || "default", password }).catch((error) => setProblem(problemOf(error)));
  };
  const submit = (event: Event) => {
    event.preventDefault();
    send(user);
  };
  return (
    <form class="stack" onSubmit={submit}>
      <Field label="User" placeholder="default" value={user} onValue={setUser} />
      <Field label="Password" type="password" value={password} onValue={setPassword} />
      {problem !== null && <ProblemBanner problem={problem} />}
      <Button submit kind="primary">
        Log in
      </Button>
      {defaultIsOpen && (
        <Button onClick={() => send("default")}>Continue as default, which has no password</Button>
      )}
    </form>
  );
}

/** Shown instead of a page or section that contains data. */
export function UserLogin() {
  return (
    <div class="login">
      <Card
        title="Log in as an ACL user"
        note={
          "Operators cannot see key names or values. The user's ACL rules determine what you " +
          "see."
        }
      >
        <LoginForm />
      </Card>
    </div>
  );
}

/** @param props.problem - Why the token in the URL was rejected. */
export function LoginPage({ problem }: { problem: Problem | null }) {
  return (
    <main class="login stack">
      <h1 class="brand">
        <img src={`${rootPath}icon.svg`} alt="" /> Strongroom
      </h1>
      {problem !== null && <ProblemBanner problem={problem} />}
      {problem === null && location.pathname !== rootPath && (
        <Banner tone="info" title="Your session has ended.">
          It has expired, its user was changed, or the node has restarted.
        </Banner>
      )}
      <Card title="Log in as an ACL user" note="You will see what the user's ACL rules permit.">
        <LoginForm />
      </Card>
      <Card
        title="Log in as an operator"
        note="Run this on the node's machine, as the user that runs the node."
      >
        <Copyable label="the command" text="strongroom console" />
      </Card>
    </main>
  );
}
