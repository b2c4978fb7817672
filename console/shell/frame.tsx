/**
 * The navigation around a page. The URL contains only the page, the theme and random tokens,
 * because the browser keeps URLs in its history.
 * @module
 */
import { useEffect, useErrorBoundary, useRef, useState } from "preact/hooks";
import { rootPath } from "../api/root.ts";
import { forgetKeptStates, logOut, useSession } from "../api/session.ts";
import { type PageEntry, pages } from "../pages/index.ts";
import { Button } from "../ui/controls.tsx";
import { reportFailure } from "../ui/dialog.tsx";
import { Icon } from "../ui/icon.tsx";
import { Banner, Page } from "../ui/layout.tsx";
import { UserLogin } from "../ui/login.tsx";
import { toast } from "../ui/toast.tsx";

export function applyTheme(): void {
  const theme = new URLSearchParams(location.search).get("theme");
  document.documentElement.style.colorScheme = theme === "dark" || theme === "light" ? theme : "";
}

function switchTheme(): void {
  const chosen = document.documentElement.style.colorScheme;
  const isDark = chosen ? chosen === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  history.replaceState(null, "", `?theme=${isDark ? "light" : "dark"}${location.hash}`);
  applyTheme();
}

function Account() {
  const { user, may } = useSession();
  const leave = (onlyUser: boolean) =>
    logOut(onlyUser).then(() => toast("Logged out."), reportFailure);
  return (
    <div class="account">
      <Icon name="user" />
      <div>
        <strong>{may("operator") ? "Operator" : user}</strong>
        <small class="muted">
          {!may("operator") ? "ACL user" : user === "" ? "no data access" : `as ${user}`}
        </small>
      </div>
      {may("operator") && user !== "" && (
        <Button small kind="quiet" icon="close" label="Switch user" onClick={() => leave(true)} />
      )}
      <Button small kind="quiet" icon="theme" label="Switch theme" onClick={switchTheme} />
      <Button small kind="quiet" icon="exit" label="Log out" onClick={() => leave(false)} />
    </div>
  );
}

function Content({ page }: { page: PageEntry }) {
  const { may } = useSession();
  const [error] = useErrorBoundary(reportError);
  if (!error && (page.needs === null || may(page.needs))) return <page.view />;
  return (
    <Page title={page.title}>
      {error ? (
        <Banner tone="bad" title="This page failed because of a bug.">
          The node is not affected. Reload the page.
        </Banner>
      ) : page.needs === "user" ? (
        <UserLogin />
      ) : (
        <Banner tone="warn" title="Your user is not allowed to see this page.">
          It requires an operator, or a user who can run <code>INFO</code>.
        </Banner>
      )}
    </Page>
  );
}

/** Counts user logouts. A page is reset on logout, but keeps its state on login. */
function useDepartures(user: string): number {
  const seen = useRef({ user, count: 0 }).current;
  if (seen.user !== "" && seen.user !== user) {
    seen.count++;
    forgetKeptStates();
  }
  useEffect(() => forgetKeptStates, []);
  seen.user = user;
  return seen.count;
}

export function Frame() {
  const { user, may } = useSession();
  const [hash, setHash] = useState(location.hash);
  const main = useRef<HTMLElement>(null);
  const departures = useDepartures(user);
  const first = pages.find(({ needs }) => needs === null || may(needs)) ?? pages[0];
  const page = pages.find(({ name }) => hash.split("/")[1] === name) ?? first;
  useEffect(() => {
    const follow = () => {
      setHash(location.hash);
      main.current?.focus({ preventScroll: true });
      scrollTo(0, 0);
    };
    setHash(location.hash);
    addEventListener("hashchange", follow);
    return () => removeEventListener("hashchange", follow);
  }, []);
  useEffect(() => {
    document.title = `${page.title} · Strongroom`;
  }, [page]);
  return (
    <div class="frame">
      <header class="side">
        <button type="button" class="button skip" onClick={() => main.current?.focus()}>
          Skip to content
        </button>
        <div class="brand">
          <img src={`${rootPath}icon.svg`} alt="" /> Strongroom
        </div>
        <nav aria-label="Pages">
          {pages.map(({ name, title, icon }) => (
            <a key={name} href={`#/${name}`} aria-current={name === page.name ? "page" : undefined}>
              <Icon name={icon} /> {title}
            </a>
          ))}
        </nav>
        <Account />
      </header>
      <main ref={main} tabIndex={-1}>
        <Content key={`${page.name} ${departures}`} page={page} />
      </main>
    </div>
  );
}
