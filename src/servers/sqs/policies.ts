/**
 * The attributes whose values are JSON documents: RedrivePolicy, RedriveAllowPolicy and Policy.
 * @module
 */
import { invalidValue, SqsError } from "./errors.ts";
import { nameInArn } from "./names.ts";
import { isObject } from "./protocol/shapes.ts";
import { notXml } from "./protocol/xml.ts";
import { isDeny, isTlsOnly, listOf, parsePolicy } from "./tls-policy.ts";

export const policyBytesMax = 20_480;
const bracketsMax = 1000;
const receivesDefault = 10;
const receivesMax = 1000;
const sourcesMax = 10;
/**
 * AWS's policy grammar needs six levels. JSON.stringify overflows the stack at several thousand.
 */
const depthMax = 32;

function isShallow(value: unknown, levels: number): boolean {
  if (typeof value !== "object" || value === null) return true;
  return levels > 0 && Object.values(value).every((part) => isShallow(part, levels - 1));
}

function objectIn(text: string): Record<string, unknown> | null {
  if (Buffer.byteLength(text) > policyBytesMax || notXml.test(text)) return null;
  // JSON.stringify would run out of stack for a very deep document.
  if (text.split(/[[{]/).length > bracketsMax) return null;
  try {
    const value: unknown = parsePolicy(text);
    return isObject(value) && isShallow(value, depthMax) ? value : null;
  } catch {
    return null;
  }
}

/** @returns the policy in AWS's form. @throws InvalidParameterValue. */
export function checkRedrivePolicy(text: string): string {
  const refusal = (reason: string) => invalidValue("RedrivePolicy", text, reason);
  const policy = objectIn(text);
  if (policy === null) throw refusal("Redrive policy is not a valid JSON map.");
  const { deadLetterTargetArn, maxReceiveCount: given = receivesDefault, ...others } = policy;
  if (deadLetterTargetArn === undefined)
    throw refusal("Redrive policy does not contain mandatory attribute: deadLetterTargetArn.");
  if (Object.keys(others).length > 0)
    throw refusal(
      "Only following attributes are supported: [deadLetterTargetArn, maxReceiveCount].",
    );
  if (nameInArn(deadLetterTargetArn) === null)
    throw refusal("Invalid value for deadLetterTargetArn.");
  const isNumber = typeof given !== "object" && /^\d+$/.test(String(given));
  const maxReceiveCount = isNumber ? Number(given) : 0;
  if (maxReceiveCount < 1 || maxReceiveCount > receivesMax)
    throw refusal(
      "Invalid value for maxReceiveCount: valid values are from 1 to " +
        `${receivesMax} both inclusive.`,
    );
  return JSON.stringify({ deadLetterTargetArn, maxReceiveCount });
}

/** @param policy - A result of `checkRedrivePolicy`. Without one, the target is empty. */
export function redriveOf(policy: string | undefined): { target: string; receivesMax: number } {
  if (!policy) return { target: "", receivesMax: 0 };
  const { deadLetterTargetArn, maxReceiveCount } = JSON.parse(policy);
  return { target: nameInArn(deadLetterTargetArn) ?? "", receivesMax: maxReceiveCount };
}

/** @throws InvalidParameterValue. */
export function checkAllowPolicy(text: string): string {
  const refusal = (reason: string) => invalidValue("RedriveAllowPolicy", text, reason);
  const policy = objectIn(text);
  if (policy === null) throw refusal("Redrive allow policy is not a valid JSON map.");
  const { redrivePermission, sourceQueueArns: arns, ...others } = policy;
  if (Object.keys(others).length > 0)
    throw refusal("Only following attributes are supported: [redrivePermission, sourceQueueArns].");
  if (!["allowAll", "denyAll", "byQueue"].includes(redrivePermission as string))
    throw refusal("redrivePermission must be allowAll, denyAll or byQueue.");
  if ((redrivePermission === "byQueue") !== (arns !== undefined))
    throw refusal(
      "sourceQueueArns is required with the redrivePermission byQueue, and not allowed otherwise.",
    );
  const isList = Array.isArray(arns) && arns.length > 0 && arns.length <= sourcesMax;
  if (arns !== undefined && !(isList && arns.every((arn) => nameInArn(arn) !== null)))
    throw refusal(`sourceQueueArns must list 1 to ${sourcesMax} queue ARNs.`);
  // Terraform waits until it reads back the same members, including those that are null.
  return JSON.stringify(JSON.parse(text));
}

/** True if a queue with this RedriveAllowPolicy accepts dead letters from `source`. */
export function allowsSource(policy: string | undefined, source: string): boolean {
  const { redrivePermission = "allowAll", sourceQueueArns = [] } = parsePolicy(policy ?? "{}");
  return redrivePermission === "allowAll" || sourceQueueArns.map(nameInArn).includes(source);
}

/**
 * Only the Deny statements that require TLS have an effect. Hazard: the author of a Policy might
 * rely on other Deny statements too, so they are rejected.
 * @returns null if it is invalid. @throws InvalidAttributeValue.
 */
export function checkPolicy(text: string): string | null {
  const policy = objectIn(text);
  const statements = policy === null ? [null] : listOf(policy.Statement);
  if (!statements.every(isObject)) return null;
  if (statements.filter(isDeny).every(isTlsOnly)) return text;
  throw new SqsError(
    "InvalidAttributeValue",
    "Invalid value for the parameter Policy. Reason: Strongroom enforces a Deny statement only " +
      'if its Principal is "*" and its Condition is that aws:SecureTransport is false. For other ' +
      "restrictions, change the ACL user of the access key.",
  );
}
