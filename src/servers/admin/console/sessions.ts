/**
 * The console's sessions, kept in memory. A browser sends a cookie to every port of a host, so
 * another local user's server could collect it (RFC 6265, section 8.5). A session's cookie is
 * therefore valid only for one random path, which only the session's own pages know.
 * @module
 */

import { createHash } from "node:crypto";
import { StrongroomError } from "../../../base/errors.ts";
import type { Clock, Random } from "../../../base/ports.ts";
import { noUserBarrier } from "../../../replica/api/user-barrier.ts";
import type { User } from "../../../state/acl/user.ts";
import type { UserDirectory } from "../../../stored-settings/users.ts";

export const sessionLimits = {
  tokenMsMax: 5 * 60_000,
  idleMsMax: 3_600_000,
  ageMsMax: 12 * 3_600_000,
  /**
   * The limit applies separately to unused tokens, to operator sessions and to each user's
   * sessions.
   */
  countMax: 32,
  /**
   * The maximum number of wrong passwords per window, from one source and from all unauthenticated
   * clients together.
   */
  failuresMax: 10,
  allFailuresMax: 100,
  windowMs: 60_000,
} as const;

export interface Session {
  /** `/session/ID/`. */
  readonly path: string;
  readonly isOperator: boolean;
  readonly cookieDigest: string;
  readonly beganMs: number;
  usedMs: number;
  /** The ACL user, with the passwords it had at login. */
  login: { readonly name: string; readonly passwords: string } | null;
}

/** Secrets are looked up by digest, so the lookup time reveals nothing about them. */
const digest = (text: string): string => createHash("sha256").update(text).digest("hex");
const passwordsOf = ({ nopass, passwords }: User): string => `${nopass} ${passwords}`;

export class Sessions {
  readonly #random: Random;
  readonly #clock: Pick<Clock, "sinceBootMs">;
  /** Creation times, keyed by digest. */
  readonly #tokens = new Map<string, number>();
  /** Keyed by the digest of the path, oldest first. */
  readonly #sessions = new Map<string, Session>();
  #failures: { readonly source: string; readonly atMs: number }[] = [];
  /** Null while the node is starting. */
  users: UserDirectory | null = null;
  userBarrier = noUserBarrier;

  constructor(random: Random, clock: Pick<Clock, "sinceBootMs">) {
    this.#random = random;
    this.#clock = clock;
  }

  createToken(): string {
    const token = this.#random.secret(32, "console-link").toString("hex");
    this.#tokens.set(digest(token), this.#clock.sinceBootMs());
    for (const old of [...this.#tokens.keys()].slice(0, -sessionLimits.countMax))
      this.#tokens.delete(old);
    return token;
  }

  /** @throws CONSOLE_TOKEN_INVALID. */
  useToken(token: string): void {
    const createdMs = this.#tokens.get(digest(token)) ?? Number.NEGATIVE_INFINITY;
    this.#tokens.delete(digest(token));
    if (this.#clock.sinceBootMs() - createdMs > sessionLimits.tokenMsMax)
      throw new StrongroomError("CONSOLE_TOKEN_INVALID");
  }

  /**
   * Checks a password. Only an operator may log in as a user without a password.
   * @param name - One character per byte.
   * @param source - The address of an unauthenticated client, or null for an operator, so that
   *   unauthenticated clients cannot lock operators out.
   * @throws CONSOLE_LOGIN_REFUSED, CONSOLE_LOGIN_LIMIT; the error of the user barrier if only
   *   outdated users reject the password.
   */
  async checkPassword(name: string, password: Buffer, source: string | null): Promise<User> {
    // A wait that depended on the password would reveal it despite the limit.
    const failure = await this.userBarrier.pass("failover");
    const { failuresMax, allFailuresMax, windowMs } = sessionLimits;
    const atMs = this.#clock.sinceBootMs();
    this.#failures = this.#failures.filter((one) => atMs - one.atMs < windowMs);
    const own = this.#failures.filter((one) => one.source === (source ?? ""));
    if (own.length >= failuresMax || (source !== null && this.#failures.length >= allFailuresMax))
      throw new StrongroomError("CONSOLE_LOGIN_LIMIT");
    const user = this.users?.login(name, password) ?? null;
    if (user !== null && (!user.nopass || source === null)) return user;
    this.#failures.push({ source: source ?? "", atMs });
    throw failure ?? new StrongroomError("CONSOLE_LOGIN_REFUSED");
  }

  /** Starts a session. If the owner has too many, it replaces the oldest. */
  begin(isOperator: boolean, user: User | null): { session: Session; cookie: string } {
    const cookie = this.#random.secret(32, "console-session").toString("hex");
    const path = `/session/${this.#random.secret(16, "console-path").toString("hex")}/`;
    const beganMs = this.#clock.sinceBootMs();
    const times = { beganMs, usedMs: beganMs };
    const session = { path, isOperator, cookieDigest: digest(cookie), ...times, login: null };
    this.setUser(session, user);
    this.#sessions.set(digest(path), session);
    const same = [...this.#sessions.values()]
      .filter((one) => this.#isValid(one) && one.isOperator === isOperator)
      .filter((one) => isOperator || one.login?.name === user?.name);
    for (const old of same.slice(0, -sessionLimits.countMax)) this.end(old);
    return { session, cookie };
  }

  setUser(session: Session, user: User | null): void {
    session.login = user === null ? null : { name: user.name, passwords: passwordsOf(user) };
  }

  end(session: Session): void {
    this.#sessions.delete(digest(session.path));
  }

  /** Also invalidates the unused tokens. */
  endAll(): void {
    this.#sessions.clear();
    this.#tokens.clear();
  }

  /** Logs out users who were deleted or disabled, or whose passwords have changed. */
  review(): void {
    for (const session of this.#sessions.values()) this.#isValid(session);
  }

  /** @param cookies - All values of the cookie. Another port may have set some of them. */
  find(path: string, cookies: readonly string[]): Session | null {
    const session = this.#sessions.get(digest(path));
    if (session === undefined || !this.#isValid(session)) return null;
    if (!cookies.some((cookie) => digest(cookie) === session.cookieDigest)) return null;
    session.usedMs = this.#clock.sinceBootMs();
    return session;
  }

  userOf({ login }: Session): User | null {
    const user = login === null ? undefined : this.users?.get(login.name);
    return user?.enabled === true && passwordsOf(user) === login?.passwords ? user : null;
  }

  /** Also ends the session or its login if it is no longer valid. */
  #isValid(session: Session): boolean {
    if (this.userOf(session) === null) session.login = null;
    const nowMs = this.#clock.sinceBootMs();
    const isValid =
      (session.isOperator || session.login !== null) &&
      nowMs - session.usedMs <= sessionLimits.idleMsMax &&
      nowMs - session.beganMs <= sessionLimits.ageMsMax;
    if (!isValid) this.end(session);
    return isValid;
  }
}
