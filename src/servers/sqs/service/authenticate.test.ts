// Goal: each condition of access to the SQS port holds on its own, also while a request waits.
import { expect, test } from "vitest";
import type { UserDirectory } from "../../../stored-settings/users.ts";
import type { SqsRequest } from "../protocol/http.ts";
import type { Signatures } from "../protocol/signature.ts";
import { authenticate } from "./authenticate.ts";

function callerOf(fields: object, headers: object = {}) {
  const owner = { enabled: true };
  const users = {
    isOpen: true,
    isLocked: false,
    default: { name: "default" },
    accessKeys: { get: (id: string): object | null => ({ id, user: "ann", secret: "" }) },
    get: (): object | undefined => owner,
  };
  const request = { method: "POST", url: "/", isOpen: true, headers, ...fields } as SqsRequest;
  const signatures = { check() {} } as unknown as Signatures;
  return {
    owner,
    users,
    ...authenticate(request, users as unknown as UserDirectory, signatures, 0),
  };
}

test.for(
  Object.entries({
    "its key is deleted": { accessKeys: { get: () => null } },
    "its user is deleted": { get: () => undefined },
    "its user is disabled": { get: () => ({ enabled: false }) },
    "the users are locked": { isLocked: true },
  }),
)("access: a signed request loses its user when %s", ([, change]) => {
  const { owner, users, user } = callerOf({}, { authorization: "AWS4-HMAC-SHA256 Credential=K/" });
  expect(user()).toBe(owner);
  Object.assign(users, change);
  expect(user).toThrow("does not exist");
});

test("access: an unsigned request needs an open port, no password, and no browser", () => {
  const open = callerOf({ method: "GET" }, { host: "127.0.0.1:1" });
  expect(open.user()).toBe(open.users.default);
  open.users.isOpen = false;
  const refused = [
    open,
    callerOf({ isOpen: false }),
    callerOf({}, { origin: "null" }),
    callerOf({}, { "sec-fetch-site": "none" }),
    callerOf({ method: "GET" }, { host: "rebound.example" }),
  ];
  for (const { user } of refused) expect(user).toThrow("not signed");
});
