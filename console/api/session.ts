/**
 * The session of this page: its rights, and the ways to log in and out. The browser holds only the
 * cookie, which scripts cannot read.
 * @module
 */
import { createContext } from "preact";
import { useContext, useState } from "preact/hooks";
import { SessionService } from "../../src/proto/strongroom/admin/v1/session_pb.ts";
import { clientOf } from "./client.ts";
import { sessionEvents } from "./problem.ts";
import { rootPath } from "./root.ts";

/** As in `GetSessionResponse`. */
export type Right = "user" | "status" | "admin" | "operator";

interface Session {
  /** Name of the ACL user, or empty if there is none. */
  readonly user: string;
  readonly defaultIsOpen: boolean;
  may(right: Right): boolean;
}

export const sessions = clientOf(SessionService);
export const SessionContext = createContext<Session>({
  user: "",
  defaultIsOpen: false,
  may: () => false,
});

export const useSession = (): Session => useContext(SessionContext);

/** The states of `useKeptState` by name. They exist only in memory, until the user logs out. */
const kept = new Map<string, unknown>();

let login = new AbortController();

/** A signal for background work, which must not continue as another user. */
export const untilLogout = (): AbortSignal => login.signal;

export function forgetKeptStates(): void {
  kept.clear();
  login.abort();
  login = new AbortController();
}

/** Like `useState`, but the state is still there when the user returns from another page. */
export function useKeptState<T>(name: string, initial: T): [T, (state: T) => void] {
  const [state, setState] = useState((kept.get(name) as T | undefined) ?? initial);
  const update = (next: T) => {
    kept.set(name, next);
    setState(next);
  };
  return [state, update];
}

export async function logIn(proof: { token: string } | { user: string; password: string }) {
  const { path } = await sessions.logIn(proof);
  history.replaceState(null, "", `${path}${location.search}${location.hash}`);
  sessionEvents.dispatchEvent(new Event("doubt"));
}

export async function logOut(onlyUser: boolean): Promise<void> {
  await sessions.logOut({ onlyUser });
  if (onlyUser) sessionEvents.dispatchEvent(new Event("doubt"));
  else location.replace(`${rootPath}${location.search}`);
}
