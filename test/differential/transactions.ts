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
  const history: Buffer[][] = [];
  for (let n = 0; n < commands; n++) {
    const at = choices.below(redis.length);
    const queue = queues[at];
    const args = nextStep(choices, queue);
    const [one, other] = await Promise.all([redis[at].send(args), node[at].send(args)]);
    history.push([Buffer.from(`${at}:`), ...args]);
    if (!sameReply(args, one, other, queue ?? []))
      throw new Error(`seed ${seed}:\n${describeDifference(history, one, other)}`);
    queues[at] = queueAfter(queue, args, one);
  }
}

/**
 * One connection watches the first arguments of a random command, which another one then runs.
 * @throws if EXEC fails on only one of the servers.
 */
export async function judgeWatches(
  redis: readonly RawClient[],
  node: readonly RawClient[],
  { seed, commands, resp3 }: Trial,
): Promise<void> {
  await prepare(redis, resp3);
  await prepare(node, resp3);
  const choices = new Choices(seed);
  const history: Buffer[][] = [];
  for (let n = 0; n < commands; n++) {
    const args = randomCommand(choices);
    // A documented difference: Redis does not count its change of the encoding.
    if (/^pfdebug$/i.test(String(args[0]))) continue;
    const keys = args.slice(choices.once(4) ? 2 : 1, 10);
    const watch = [...words("WATCH", "a"), ...keys];
    const queued = words(choices.once(4) ? "DEL" : "EXISTS", "unused");
    const outcome = async ([watcher, writer]: readonly RawClient[]): Promise<Buffer> => {
      await watcher.send(watch);
      await writer.send(args);
      const steps = [words("MULTI"), queued, words("EXEC")];
      return (await Promise.all(steps.map((step) => watcher.send(step))))[2];
    };
    const [one, other] = await Promise.all([outcome(redis), outcome(node)]);
    history.push(watch, args);
    if (!one.equals(other))
      throw new Error(`seed ${seed}:\n${describeDifference(history, one, other)}`);
  }
}
