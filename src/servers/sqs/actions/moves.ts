/**
 * StartMessageMoveTask, CancelMessageMoveTask and ListMessageMoveTasks. The leader runs the tasks
 * (`replica/queue-maintenance.ts`).
 * @module
 */
import { cancelMove } from "../../../state/commands/queues/cancel-move.ts";
import { Catalog, type MoveTask, tasksMax } from "../../../state/commands/queues/catalog.ts";
import { isFifoName } from "../../../state/commands/queues/queue.ts";
import { startMove } from "../../../state/commands/queues/start-move.ts";
import { action, type Call } from "../call.ts";
import { invalid, invalidValue, required, SqsError, within } from "../errors.ts";
import { isQueueName, nameInArn } from "../names.ts";
import { integer, text } from "../protocol/shapes.ts";

const rateMax = 500;
/** The maximum number of source queues for which the permission to send is checked. */
const sourcesMax = 10_000;

const notFound = (text: string): SqsError => new SqsError("ResourceNotFoundException", text);

function need(catalog: Catalog, name: string, parameter: string): void {
  if (catalog.get(name) === null)
    throw notFound(
      `The resource that you specified for the ${parameter} parameter doesn't exist.`,
    ).withHint(`There is no queue named ${name}.`);
}

function nameIn(arn: string | undefined, parameter: string): string {
  const name = nameInArn(required(arn, parameter));
  if (name === null) throw invalidValue(parameter, arn as string, "Must be the ARN of a queue.");
  return name;
}

/** A queue's tasks, newest first. @throws SqsError. */
async function tasksOf(call: Call, name: string): Promise<MoveTask[]> {
  await call.authorize(name);
  return call.look((db) => {
    const catalog = new Catalog(db);
    need(catalog, name, "SourceArn");
    return catalog.tasks(name);
  });
}

const handleOf = (name: string, id: string): string =>
  Buffer.from(`${id}:${name}`).toString("base64url");

/**
 * @param destination - If null, messages return to the queues that they came from.
 * @returns the id of the task, and the number of its messages. @throws SqsError.
 */
export async function start(call: Call, name: string, destination: string | null, rate?: number) {
  const { ids } = call.parts;
  within(rate, "MaxNumberOfMessagesPerSecond", 1, rateMax);
  call.destination = destination;
  await call.authorize(name);
  // Otherwise callers could move messages that they may not read into a queue that they may read.
  for (const one of ["ReceiveMessage", "DeleteMessage"] as const) call.permit(name, one);
  if (destination !== null) call.permit(destination, "SendMessage");
  const sources = await call.look((db) => {
    const catalog = new Catalog(db);
    need(catalog, name, "SourceArn");
    if (destination !== null) need(catalog, destination, "DestinationArn");
    return catalog.sources(name, "", sourcesMax);
  });
  if (sources.length === 0)
    throw invalid("Source queue must be configured as a Dead Letter Queue.");
  if (destination === null) for (const source of sources) call.permit(source, "SendMessage");
  else if (destination === name)
    throw invalid("The source and the destination must be different queues.");
  else if (isFifoName(destination) !== isFifoName(name))
    throw invalid("The source queue and the destination queue must be of the same type.");
  const fields = { id: ids.next(), destination: destination ?? "", rate: rate ?? 0 };
  const count = await call.write(startMove.spec, startMove.args(name, fields));
  if (count !== null) return { id: fields.id, count: count as number };
  throw invalid(
    "There is already a task running. Only one active task is allowed for " +
      "a source queue arn at a given time.",
  );
}

/**
 * @param id - If null, the newest task. @returns the number of moved messages. @throws SqsError.
 */
export async function cancel(call: Call, name: string, id: string | null): Promise<number> {
  const task = (await tasksOf(call, name)).find((one) => one.id === (id ?? one.id));
  if (task === undefined) throw notFound("Task does not exist.");
  const moved = await call.write(cancelMove.spec, cancelMove.args(name, task));
  if (moved === null) throw notFound("Only a task that is RUNNING can be cancelled.");
  return moved as number;
}

export const StartMessageMoveTask = action(
  "StartMessageMoveTask",
  { SourceArn: text, DestinationArn: text, MaxNumberOfMessagesPerSecond: integer },
  async (call, { SourceArn, DestinationArn, MaxNumberOfMessagesPerSecond: rate }) => {
    const name = nameIn(SourceArn, "SourceArn");
    const destination = DestinationArn ? nameIn(DestinationArn, "DestinationArn") : null;
    return { TaskHandle: handleOf(name, (await start(call, name, destination, rate)).id) };
  },
);

export const CancelMessageMoveTask = action(
  "CancelMessageMoveTask",
  { TaskHandle: text },
  async (call, input) => {
    const handle = Buffer.from(required(input.TaskHandle, "TaskHandle"), "base64url").toString();
    const [, id, name = ""] = /^([0-9a-f]{32}):(.*)$/.exec(handle) ?? [];
    if (!isQueueName(name)) throw invalid("Value for parameter TaskHandle is invalid.");
    return { ApproximateNumberOfMessagesMoved: await cancel(call, name, id) };
  },
);

export const ListMessageMoveTasks = action(
  "ListMessageMoveTasks",
  { SourceArn: text, MaxResults: integer },
  async (call, { SourceArn, MaxResults }) => {
    const name = nameIn(SourceArn, "SourceArn");
    const countMax = within(MaxResults, "MaxResults", 1, tasksMax) ?? 1;
    const Results = (await tasksOf(call, name)).slice(0, countMax).map((task) => ({
      TaskHandle: task.status === "RUNNING" ? handleOf(name, task.id) : undefined,
      Status: task.status,
      SourceArn: call.arnOf(name),
      DestinationArn: task.destination === "" ? undefined : call.arnOf(task.destination),
      MaxNumberOfMessagesPerSecond: task.rate || undefined,
      ApproximateNumberOfMessagesMoved: task.moved,
      ApproximateNumberOfMessagesToMove: task.toMove,
      FailureReason: task.failure || undefined,
      StartedTimestamp: task.startedMs,
    }));
    return Results.length === 0 ? {} : { Results };
  },
);
