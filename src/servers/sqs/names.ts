/**
 * The names, URLs and ARNs of queues. A node has a single set of queues, so it ignores the account
 * and the region in a request, and applications can keep the ones that they use at AWS.
 * @module
 */
import { noSuchQueue, required, SqsError } from "./errors.ts";

export const isAccount = (id: string): boolean => /^\d{12}$/.test(id);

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

/** @returns null if the string is not a queue ARN. */
export function nameInArn(arn: unknown): string | null {
  const parts = typeof arn === "string" ? /^arn:[\w-]+:sqs:[\w-]*:\d+:(.+)$/.exec(arn) : null;
  return parts !== null && isQueueName(parts[1]) ? parts[1] : null;
}
