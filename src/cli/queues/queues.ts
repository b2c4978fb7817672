/**
 * `strongroom queues …` shows, empties and redrives SQS queues. It needs no SQS port.
 * @module
 */

import { setTimeout as delay } from "node:timers/promises";
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import type { AdminClient } from "../../servers/admin/client.ts";
import { explainFailure } from "../../servers/admin/redrive-failure.ts";
import { change, confirmed } from "../admin/call.ts";
import { retryOutages } from "../admin/outage.ts";
import { print, renderTime } from "../admin/print.ts";
import { addTarget, clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";
import { renderTable } from "../table.ts";

type QueueView = Awaited<ReturnType<AdminClient["listQueues"]>>["queues"][number];

const pollMs = 500;

function renderAge({ visible, inFlight, delayed, oldestAgeMs }: QueueView): string {
  if (visible + inFlight + delayed === 0) return "-";
  const seconds = Math.floor(oldestAgeMs / 1000);
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

async function list(context: CliContext, options: Options): Promise<void> {
  const client = await clientOf(context, options);
  const queues: QueueView[] = [];
  let after = "";
  do {
    const page = await client.listQueues({ prefix: String(options.prefix ?? ""), after });
    queues.push(...page.queues);
    after = page.next;
  } while (after !== "");
  print(context, options, { queues }, () => {
    if (queues.length === 0)
      return ["no matching queues; SQS clients create them with CreateQueue"];
    const head = ["queue", "visible", "in flight", "delayed", "oldest", "dead letters go to", "id"];
    const rows = queues.map((one) => [
      one.name,
      one.visible,
      one.inFlight,
      one.delayed,
      renderAge(one),
      one.deadLetterQueue || "-",
      one.id,
    ]);
    return renderTable([head, ...rows]);
  });
}

/** @throws QUEUE_UNKNOWN. */
async function find(client: AdminClient, name: string): Promise<QueueView> {
  const [first] = (await client.listQueues({ prefix: name })).queues;
  if (first?.name !== name) throw new StrongroomError("QUEUE_UNKNOWN");
  return first;
}

function describe(queue: QueueView): string[] {
  const { deadLetterQueue: target, sources, tasks } = queue;
  const facts = [
    ["queue", `${queue.name} (${queue.fifo ? "FIFO" : "standard"})`],
    ["id", queue.id],
    ["messages", `${queue.visible} visible, ${queue.inFlight} in flight, ${queue.delayed} delayed`],
    ["oldest", renderAge(queue)],
    ...(target === ""
      ? []
      : [["dead letters", `go to ${target} after ${queue.maxReceiveCount} receives`]]),
    ...(sources.length === 0 ? [] : [["dead letters", `come from ${sources.join(", ")}`]]),
    // Clients choose the tags, so they must not be able to send control sequences to the terminal.
    ...Object.entries(queue.tags).map((pair) => ["tag", pair.map(quoted).join(" = ")]),
  ];
  const attributes = Object.entries(queue.attributes)
    .sort()
    .map(([name, value]) => [name, printable(value)]);
  const moves = tasks.map((one) => [
    renderTime(one.startedMs),
    `${one.status} ${explainFailure(one.failure)}`,
    one.moved,
    one.toMove,
    one.destination || "their sources",
  ]);
  const head = ["redrive", "state", "moved", "of", "to"];
  const tables = [facts, attributes, ...(moves.length === 0 ? [] : [[head, ...moves]])];
  return tables.flatMap((rows) => ["", ...renderTable(rows)]).slice(1);
}

const printable = (text: string): string => text.replace(/[\p{Cc}\p{Cf}]+/gu, " ");
const quoted = (text: string): string => `"${printable(text)}"`;

async function redrive(context: CliContext, options: Options, queue: string): Promise<void> {
  const rate = Number(options.rate ?? 0);
  if (options.rate !== undefined && !(Number.isInteger(rate) && rate >= 1 && rate <= 500))
    throw new StrongroomError("CONFIG_INVALID", "--rate: must be a number from 1 to 500");
  const client = await clientOf(context, options);
  const asked = {
    queue,
    destination: String(options.to ?? ""),
    rate,
    cancel: options.cancel === true,
  };
  const answer = await change(context, options, (requestId) =>
    client.redriveQueue({ ...asked, requestId }),
  );
  if (asked.cancel || options.wait === false) {
    const text = asked.cancel
      ? `cancelled after ${answer.count} messages`
      : `moving ${answer.count} messages; see: strongroom queues show ${queue}`;
    return print(context, options, answer, () => [text]);
  }
  for (let shown = 0; ; await delay(pollMs)) {
    const look = async () => find(await clientOf(context, options), queue);
    const [task] = (await retryOutages(context, look)).tasks;
    const text = `moved ${task.moved} of ${task.toMove} messages`;
    if (task.status === "FAILED")
      throw new StrongroomError("QUEUE_REDRIVE_FAILED", `${text}: ${explainFailure(task.failure)}`);
    if (task.status !== "RUNNING")
      return print(context, options, task, () => [
        task.status === "CANCELLED" ? `cancelled: ${text}` : text,
      ]);
    if (task.moved > shown) context.err(text);
    shown = task.moved;
  }
}

export function addQueues(program: Command, context: CliContext): void {
  const queues = program.command("queues").summary("show, empty and redrive SQS queues");
  queues.description("Manages the SQS queues of a node or cluster. You can connect to any node.");
  addTarget(queues.command("list"))
    .summary("list the queues with their message counts")
    .description("Shows the number of messages in each queue, and the age of the oldest one.")
    .option("--prefix <text>", "only queues whose name starts with this prefix")
    .addHelpText("after", "\nExample:\n  $ strongroom queues list --data-dir rooms")
    .action((options: Options) => list(context, options));
  addTarget(queues.command("show"))
    .summary("show the settings of a queue")
    .description("Shows a queue's counts, attributes, tags and redrives, but not its messages.")
    .argument("<queue>", "name of the queue")
    .addHelpText("after", "\nExample:\n  $ strongroom queues show orders --data-dir rooms")
    .action(async (name: string, options: Options) => {
      print(context, options, await find(await clientOf(context, options), name), describe);
    });
  addTarget(queues.command("purge"))
    .summary("delete all messages in a queue")
    .description(
      "Deletes all messages in a queue, including those in flight. The queue itself is kept.",
    )
    .argument("<queue>", "name of the queue")
    .option("--yes", "confirm: the messages are lost")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom queues purge orders --yes --data-dir rooms")
    .action(async (queue: string, options: Options) => {
      confirmed(options, "all messages in the queue will be deleted");
      const client = await clientOf(context, options);
      const answer = await change(context, options, (requestId) =>
        client.purgeQueue({ queue, requestId }),
      );
      print(context, options, answer, ({ deleted }) => [`deleted ${deleted} messages`]);
    });
  addTarget(queues.command("redrive"))
    .summary("move messages from a dead-letter queue back to their source")
    .description(
      "Moves the visible messages in a dead-letter queue back to their source queues. The " +
        "redrive continues after Ctrl-C, a restart or a failover.",
    )
    .argument("<queue>", "name of the dead-letter queue")
    .option("--to <queue>", "move all of them to this queue instead")
    .option("--rate <count>", "messages per second, up to 500; default: no limit")
    .option("--no-wait", "do not wait for the redrive to finish")
    .option("--cancel", "cancel the running redrive; messages already moved stay where they are")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", "\nExample:\n  $ strongroom queues redrive orders-dead --data-dir rooms")
    .action((queue: string, options: Options) => redrive(context, options, queue));
}
