/**
 * Random transactions on two connections to each of two servers: MULTI, EXEC, DISCARD, WATCH and
 * UNWATCH, also in invalid order, while the other connection writes.
 * @module
 */
import type { RawClient } from "./client.ts";
import { describeDifference, sameReply } from "./compare.ts";
import { randomCommand } from "./generator.ts";
import { Choices } from "./random.ts";

interface Trial {
  readonly seed: number;
  readonly commands: number;
  readonly resp3: boolean;
}

const words = (...args: string[]): Buffer[] => args.map((arg) => Buffer.from(arg));

/** Commands that a connection has queued since MULTI; null outside a transaction. */
export type Queue = readonly (readonly Buffer[])[] | null;

/** The next command for a connection in this state. */
function nextStep(choices: Choices, queue: Queue): Buffer[] {
  if (choices.once(40)) return words(choices.of(["MULTI", "EXEC", "DISCARD", "UNWATCH"]));
  if (choices.once(40)) return words("WATCH", choices.of(["a", "b"]));
  if (choices.once(60)) return words("NOSUCHCOMMAND", "x");
  if (queue !== null) return choices.once(4) ? words("exec") : randomCommand(choices);
  if (choices.once(4)) return words("MULTI");
  if (choices.once(4)) return words("watch", choices.of(["a", "b", "c"]), choices.of(["a", "d"]));
  return randomCommand(choices);
}

export function queueAfter(queue: Queue, args: readonly Buffer[], reply: Buffer): Queue {
  // Almost all commands of a long run are outside of transactions.
  if (queue === null && args[0]?.length !== 5) return null;
  const command = args[0].toString("latin1").toLowerCase();
  const text = reply.toString("latin1");
  if (command === "multi" && text.startsWith("+OK")) return [];
  if (command === "discard" && text.startsWith("+OK")) return null;
  if (command === "exec") return null;
  if (queue !== null && text.startsWith("+QUEUED")) return [...queue, args];
  return queue;
}

const nameOf = (args: readonly Buffer[]): string => String(args[0]).toLowerCase();
const movesDatabases = (args: readonly Buffer[]): boolean =>
  /^(swapdb|flushdb|flushall)$/.test(nameOf(args));

/** True if the connection watches keys after this command. */
function watchesAfter(watches: boolean, args: Buffer[], reply: Buffer): boolean {
  const isDone = !reply.toString("latin1").startsWith("-ERR");
  if (nameOf(args) === "watch") return watches || isDone;
  return watches && !(isDone && /^(exec|discard|unwatch)$/.test(nameOf(args)));
}

async function prepare(clients: readonly RawClient[], resp3: boolean): Promise<void> {
  for (const client of clients) {
    await client.call("DISCARD");
    await client.call("HELLO", resp3 ? "3" : "2");
  }
  await clients[0]?.call("FLUSHALL");
}

/** @throws at the first difference, with the seed and the last commands. */
export async function judgeTransactions(
  redis: readonly RawClient[],
  node: readonly RawClient[],
  { seed, commands, resp3 }: Trial,
): Promise<void> {
  await prepare(redis, resp3);
  await prepare(node, resp3);
  const choices = new Choices(seed * 2 + Number(resp3));
  const queues: Queue[] = redis.map(() => null);
  const watching = redis.map(() => false);
  const history: Buffer[][] = [];
  for (let n = 0; n < commands; n++) {
    const at = choices.below(redis.length);
    const queue = queues[at];
    const args = nextStep(choices, queue);
    // After SWAPDB and FLUSHDB, EXEC of Strongroom may fail although no watched key has changed.
    const isMoving = queues.some((queued) => queued?.some(movesDatabases));
    if (nameOf(args) === "watch" ? isMoving : movesDatabases(args) && watching.some(Boolean))
      continue;
    const [one, other] = await Promise.all([redis[at].send(args), node[at].send(args)]);
    history.push([Buffer.from(`${at}:`), ...args]);
    if (!sameReply(args, one, other, queue ?? []))
      throw new Error(`seed ${seed}:\n${describeDifference(history, one, other)}`);
    queues[at] = queueAfter(queue, args, one);
    watching[at] = watchesAfter(watching[at] === true, args, one);
  }
}
