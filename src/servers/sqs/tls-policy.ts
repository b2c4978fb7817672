/**
 * Evaluates the statement that security baselines add to a queue's Policy: deny everyone access
 * unless `aws:SecureTransport` is true. (IAM User Guide, "IAM JSON policy element reference".)
 * Hazard: a Deny statement that is accepted but not enforced gives a false sense of security, so
 * `isTlsOnly` recognizes only what `requiresTls` evaluates.
 * @module
 */
import { globMatches } from "../../state/commands/glob.ts";
import { isObject } from "./protocol/shapes.ts";

export type Statement = Readonly<Record<string, unknown>>;

const members = ["Sid", "Effect", "Principal", "Action", "NotAction", "Resource", "Condition"];
const secureTransport = "aws:securetransport";
/** Both conditions are false for every request without TLS, because no AWS service calls us. */
const conditionKeys = [secureTransport, "aws:principalisawsservice"];

/** Parses any kind of policy. Terraform and Pulumi send `null` for a member that is not set. */
export function parsePolicy(text: string) {
  return JSON.parse(text, function (this: unknown, _name, value: unknown) {
    return value === null && !Array.isArray(this) ? undefined : value;
  });
}

/** Wherever the grammar allows a list, a single item may be given without one. */
export const listOf = (value: unknown): unknown[] => [value ?? []].flat();

export const isDeny = ({ Effect }: Statement): boolean =>
  typeof Effect === "string" && /^\s*deny\s*$/i.test(Effect);

function isEveryone(principal: unknown = "*"): boolean {
  return listOf(isObject(principal) ? (principal.AWS ?? principal["*"]) : principal).includes("*");
}

const isFalse = (value: unknown): boolean =>
  value === false || (typeof value === "string" && value.toLowerCase() === "false");

function holdsWithoutTls(condition: unknown): boolean {
  const keys: string[] = [];
  for (const [operator, tests] of Object.entries(isObject(condition) ? condition : {})) {
    if (!/^(Bool|StringEquals)(IfExists)?$/.test(operator) || !isObject(tests)) return false;
    for (const [key, value] of Object.entries(tests)) {
      const [only, ...others] = listOf(value);
      if (others.length > 0 || !isFalse(only)) return false;
      keys.push(key.toLowerCase());
    }
  }
  return keys.includes(secureTransport) && keys.every((key) => conditionKeys.includes(key));
}

/** True if this Deny statement applies to all callers, but only to their requests without TLS. */
export function isTlsOnly(statement: Statement): boolean {
  const { Principal, Action, NotAction, Resource, Condition } = statement;
  return (
    Object.keys(statement).every((name) => members.includes(name)) &&
    (Action === undefined) !== (NotAction === undefined) &&
    [Action, NotAction, Resource].flatMap(listOf).every((one) => typeof one === "string") &&
    isEveryone(Principal) &&
    holdsWithoutTls(Condition)
  );
}

const matches = (pattern: string, text: string): boolean =>
  globMatches(Buffer.from(pattern), Buffer.from(text));

function appliesTo(statement: Statement, queue: string, action: string): boolean {
  const { Action, NotAction, Resource = "*" } = statement;
  const isListed = (listOf(Action ?? NotAction) as string[]).some((pattern) =>
    matches(pattern.toLowerCase(), `sqs:${action.toLowerCase()}`),
  );
  // As everywhere, the region and the account are ignored. Older policies identify a queue by the
  // path of its URL instead of its ARN.
  const isThisQueue = (listOf(Resource) as string[]).some((resource) =>
    matches(resource.split(/[:/]/).at(-1) as string, queue),
  );
  return isThisQueue && isListed === (Action !== undefined);
}

/** @param policy - A result of `checkPolicy`, so all its Deny statements are TLS-only. */
export function requiresTls(policy: string, queue: string, action: string): boolean {
  const statements = listOf(parsePolicy(policy).Statement) as Statement[];
  return statements.some((one) => isDeny(one) && appliesTo(one, queue, action));
}
