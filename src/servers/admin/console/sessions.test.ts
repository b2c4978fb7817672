// Goal: tokens, sessions and attempts to log in end at their limits. Method: a clock of the test.
import { beforeEach, expect, test } from "vitest";
import { systemRandom } from "../../../platform/crypto/random.ts";
import type { User } from "../../../state/acl/user.ts";
import type { UserDirectory } from "../../../stored-settings/users.ts";
import { usersInMemory } from "../testing/double.ts";
import { sessionLimits as limits, Sessions } from "./sessions.ts";

let nowMs: number;
let users: UserDirectory;
let sessions: Sessions;

beforeEach(async () => {
  nowMs = 0;
  users = usersInMemory();
  sessions = new Sessions(systemRandom, { sinceBootMs: () => nowMs });
  sessions.users = users;
  users.onChange = () => sessions.review();
  await users.set("ann", ["on", ">secret"]);
});

const check = (password: string, source: string | null) =>
  sessions.checkPassword("ann", Buffer.from(password), source);

/** @returns a function that uses the session. */
function begin(isOperator: boolean) {
  const { session, cookie } = sessions.begin(isOperator, users.get("ann") as User);
  return () => sessions.find(session.path, ["of another program", cookie]);
}

test("sessions: a token works once, and not after its time", () => {
  const used = sessions.createToken();
  const late = sessions.createToken();
  sessions.useToken(used);
  expect(() => sessions.useToken(used)).toThrow(/CONSOLE_TOKEN_INVALID/);
  nowMs += limits.tokenMsMax + 1;
  expect(() => sessions.useToken(late)).toThrow(/CONSOLE_TOKEN_INVALID/);
});

test("sessions: an idle one ends, and a busy one ends later", () => {
  const idle = begin(true);
  const busy = begin(true);
  for (; nowMs <= limits.ageMsMax; nowMs += limits.idleMsMax) {
    expect(busy()).not.toBeNull();
    if (nowMs > limits.idleMsMax) expect(idle()).toBeNull();
  }
  expect(busy()).toBeNull();
});

test.each([["off"], ["reset"], [">another"], ["nopass"]])(
  "sessions: the rule %s ends a login for good, but not the operator's session",
  async (rule) => {
    const alone = begin(false);
    const operator = begin(true);
    await users.set("ann", ["+info"]);
    expect(alone()).not.toBeNull();
    await users.set("ann", [rule]);
    await users.set("ann", ["reset", "on", ">secret"]);
    expect([alone(), operator()?.login]).toEqual([null, null]);
  },
);

test("sessions: many logins of a user end only that user's sessions", () => {
  const operator = begin(true);
  const first = begin(false);
  for (let n = 0; n < limits.countMax; n++) begin(false);
  expect([first(), operator()?.isOperator]).toEqual([null, true]);
});

test("sessions: guesses are limited per address and in total, and block no operator", async () => {
  for (let n = 0; n < limits.failuresMax; n++)
    await expect(check("guess", "a")).rejects.toThrow(/REFUSED/);
  await expect(check("secret", "a")).rejects.toThrow(/CONSOLE_LOGIN_LIMIT/);
  expect((await check("secret", "b")).name).toBe("ann");
  for (let n = limits.failuresMax; n < limits.allFailuresMax; n++)
    await expect(check("guess", `address ${n}`)).rejects.toThrow(/REFUSED/);
  await expect(check("secret", "b")).rejects.toThrow(/CONSOLE_LOGIN_LIMIT/);
  expect((await check("secret", null)).name).toBe("ann");
  nowMs += limits.windowMs;
  expect((await check("secret", "a")).name).toBe("ann");
});

test("sessions: only the newest tokens stay valid", () => {
  const [oldest, next] = Array.from({ length: limits.countMax + 1 }, () => sessions.createToken());
  expect(() => sessions.useToken(oldest)).toThrow(/CONSOLE_TOKEN_INVALID/);
  sessions.useToken(next);
});
