/**
 * ListQueues and ListDeadLetterSourceQueues. They show only the queues that the caller may list.
 * @module
 */
import { Catalog } from "../../../state/commands/queues/catalog.ts";
import { action, type Call } from "../call.ts";
import { invalid, within } from "../errors.ts";
import { isQueueName } from "../names.ts";
import { type Input, integer, text } from "../protocol/shapes.ts";

const resultsMax = 1000;
const tokenPrefix = "after:";
const paging = { MaxResults: integer, NextToken: text };

/** Reads the names after `after`, in order. */
type Names = (catalog: Catalog, after: string, countMax: number) => string[];

/** @returns up to `countMax` permitted names. `isCut` is true if there are more. */
export async function permittedNames(call: Call, names: Names, from: string, countMax: number) {
  const { host } = call.parts;
  const found: string[] = [];
  for (let after = from; found.length <= countMax && !call.exchange.isClosed;) {
    const page = await call.look((db) => names(new Catalog(db), after, resultsMax + 1));
    found.push(...page.filter((name) => call.may(name)));
    if (page.length <= resultsMax) break;
    after = page[resultsMax];
    // Other clients are served between pages.
    await new Promise<void>((resolve) => host.later(0, resolve));
  }
  return { names: found.slice(0, countMax), isCut: found.length > countMax };
}

export const withPrefix =
  (prefix: string): Names =>
  (catalog, after, countMax) =>
    /^[\w.-]{0,80}$/.test(prefix)
      ? catalog.list(after, countMax, prefix).map(({ name }) => name)
      : [];

async function page(call: Call, { MaxResults, NextToken }: Input<typeof paging>, read: Names) {
  const countMax = within(MaxResults, "MaxResults", 1, resultsMax) ?? resultsMax;
  const token = Buffer.from(NextToken ?? "", "base64url").toString("latin1");
  const after = token.slice(tokenPrefix.length);
  if (NextToken && !(token.startsWith(tokenPrefix) && isQueueName(after)))
    throw invalid("Invalid NextToken value. Pass the token from the previous response unchanged.");
  const { names, isCut } = await permittedNames(call, read, after, countMax);
  const next = Buffer.from(tokenPrefix + names.at(-1)).toString("base64url");
  const urls = names.map((name) => call.urlOf(name));
  return { urls, NextToken: isCut && MaxResults !== undefined ? next : undefined };
}

export const ListQueues = action(
  "ListQueues",
  { QueueNamePrefix: text, ...paging },
  async (call, input) => {
    call.permit(null);
    const { urls, NextToken } = await page(call, input, withPrefix(input.QueueNamePrefix ?? ""));
    return { QueueUrls: urls.length === 0 ? undefined : urls, NextToken };
  },
);

export const ListDeadLetterSourceQueues = action(
  "ListDeadLetterSourceQueues",
  { QueueUrl: text, ...paging },
  async (call, input) => {
    const name = await call.queueAt(input.QueueUrl);
    await call.read(name, () => {});
    const sources: Names = (catalog, after, countMax) => catalog.sources(name, after, countMax);
    const { urls, NextToken } = await page(call, input, sources);
    return { queueUrls: urls, NextToken };
  },
);
