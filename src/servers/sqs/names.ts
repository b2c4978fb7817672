/**
 * The names, URLs and ARNs of queues. There is one account.
 * @module
 */
import { noSuchQueue, required, SqsError } from "./errors.ts";

export const account = "000000000000";

export const isQueueName = (name: string): boolean =>
  name.length <= 80 && /^[\w-]+(\.fifo)?$/.test(name);

/**
 * Only the last segment of a URL matters.
 * @throws MissingParameter, InvalidAddress, QueueDoesNotExist.
 */
export function nameInUrl(given: string | undefined): string {
  const url = required(given, "QueueUrl");
  const end = url.endsWith("/") ? url.length - 1 : url.length;
  const name = url.slice(url.lastIndexOf("/", end - 1) + 1, end);
  if (isQueueName(name)) return name;
  if (name !== "" && !name.includes(":")) throw noSuchQueue();
  throw new SqsError("InvalidAddress", `The address ${url} is not valid for this endpoint.`);
}

export const arnOf = (region: string, name: string): string =>
  `arn:aws:sqs:${region}:${account}:${name}`;

/**
 * Any region is accepted.
 * @returns null if the string is not a queue ARN; "" for a queue in another account.
 */
export function nameInArn(arn: unknown): string | null {
  const parts = typeof arn === "string" ? /^arn:[\w-]+:sqs:[\w-]*:(\d+):(.+)$/.exec(arn) : null;
  if (parts === null || !isQueueName(parts[2])) return null;
  return parts[1] === account ? parts[2] : "";
}
