/**
 * Random use of queues for the stored log. Every kind of write to a queue occurs, and the queues
 * keep messages in all states.
 * @module
 */
import type { TestNode } from "../../src/node/testing/harness.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { arnOf, type Json, redrive, TestQueues } from "../../src/servers/sqs/testing/harness.ts";
import { queueCommands } from "../../src/state/commands/queues/index.ts";
import type { Choices } from "../differential/random.ts";

const rounds = 60;
const roundMs = 6000;
/** The time that `useQueues` lets pass. It is longer than a deduplication id lasts. */
export const queuesMs = (rounds + 2) * roundMs;

async function traffic(queues: TestQueues, c: Choices, name: string): Promise<void> {
  const batch = (action: string, entries: readonly object[]) =>
    queues.ask(action, {
      QueueUrl: name,
      Entries: entries.map((one, n) => ({ Id: `${n}`, ...one })),
    });
  const message = (): object => ({
    MessageBody: "m".repeat(c.once(100) ? 9000 : 1 + c.below(9)),
    ...(name.endsWith(".fifo")
      ? { MessageGroupId: `g${c.below(5)}`, MessageDeduplicationId: `${c.below(100)}` }
      : { DelaySeconds: c.of([0, 0, 5, 900]) }),
  });
  if (!name.startsWith("dead")) await batch("SendMessageBatch", c.list(c.below(6), message));
  const asked = { MaxNumberOfMessages: 1 + c.below(6), VisibilityTimeout: c.of([0, 0, 3, 30]) };
  const received = await queues.receive(name, {
    ...asked,
    ReceiveRequestAttemptId: `${c.below(9)}`,
  });
  const some = (): Json[] => received.filter(() => c.once(4));
  await batch("DeleteMessageBatch", some());
  const changed = some().map((one) => ({ ...one, VisibilityTimeout: c.of([0, 9, 100]) }));
  await batch("ChangeMessageVisibilityBatch", changed);
}

/**
 * @param pass - Puts the node's clock forward.
 * @throws if a kind of write has not occurred.
 */
export async function useQueues(test: TestNode, c: Choices, pass: (ms: number) => void) {
  const { engine } = test.node;
  const unused = new Set(queueCommands.map(({ name }) => name));
  const write = engine.write.bind(engine);
  engine.write = (client, spec, ...rest) => {
    unused.delete(spec.name);
    return write(client, spec, ...rest);
  };
  const queues = new TestQueues().serve(test);
  for (const kind of ["", ".fifo"]) {
    await queues.create(`dead${kind}`);
    await queues.create(`work${kind}`, redrive(`dead${kind}`, 2));
  }
  await queues.create("short", { MessageRetentionPeriod: "60" });
  for (const [name, action] of Object.entries({ purged: "PurgeQueue", gone: "DeleteQueue" })) {
    await queues.create(name);
    await queues.send(name, "m");
    await queues.on(name, action);
  }
  for (let round = 0; round < rounds; round++) {
    pass(roundMs);
    const names = ["work", "work.fifo", c.of(["short", "dead"])];
    await Promise.all(names.map((name) => traffic(queues, c, name)));
  }
  for (const SourceArn of [arnOf("dead"), arnOf("dead.fifo")]) {
    const moved = async (): Promise<number> =>
      (await queues.ask("ListMessageMoveTasks", { SourceArn })).Results[0]
        .ApproximateNumberOfMessagesMoved;
    const input = { SourceArn, MaxNumberOfMessagesPerSecond: 5 };
    const task = await queues.ask("StartMessageMoveTask", input);
    pass(roundMs);
    await until(async () => (await moved()) > 0);
    await queues.ask("CancelMessageMoveTask", task);
  }
  // Messages expire in a periodic job, which may not have run yet.
  await until(
    () => unused.size === 0,
    () => `test/upgrade/queues.ts lacks ${[...unused].join(", ")}`,
  );
  queues.service.close();
}
