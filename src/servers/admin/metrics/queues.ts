/**
 * SQS queue metrics. No label contains a queue name. The leader of group 0 reports the values, and
 * other nodes report 0 for everything except their connections.
 * @module
 */
import type { CommandMetrics } from "../../../replica/metrics.ts";
import { counter, type Family, gauge, type Sample, type Snapshot, sample } from "./family.ts";

type Counters = NonNullable<CommandMetrics["sqs"]>;

const ofPort =
  (read: (counters: Counters) => number | Sample[]) =>
  ({ commands }: Snapshot): number | Sample[] =>
    commands?.sqs === undefined ? [] : read(commands.sqs);

const byAction = (name: "calls" | "failed") =>
  ofPort(({ actions }) => [...actions].map(([action, counts]) => sample({ action }, counts[name])));

export const queueFamilies: readonly Family[] = [
  gauge("strongroom_sqs_queues", "Queues", ({ node }) => node.queues.queues),
  gauge("strongroom_sqs_messages", "Messages in all queues", ({ node: { queues } }) => [
    sample({ state: "visible" }, queues.visible),
    sample({ state: "in_flight" }, queues.inFlight),
    sample({ state: "delayed" }, queues.delayed),
  ]),
  gauge(
    "strongroom_sqs_oldest_message_age_seconds",
    "Age of the oldest message in any queue",
    ({ node }) => node.queues.oldestAgeMs / 1000,
  ),
  gauge(
    "strongroom_sqs_connections",
    "Open connections on the SQS ports",
    ofPort((one) => one.connections),
  ),
  gauge(
    "strongroom_sqs_waiting_receives",
    "Receive requests waiting for a message",
    ofPort((one) => one.waiting),
  ),
  counter("strongroom_sqs_requests_total", "Requests, by action", byAction("calls")),
  counter(
    "strongroom_sqs_failed_requests_total",
    "Requests that returned an error, by action",
    byAction("failed"),
  ),
  counter(
    "strongroom_sqs_message_events_total",
    "Messages that clients have sent, received and deleted, and dead letters",
    ofPort(({ sent, received, deleted, deadLetters }) => [
      sample({ event: "sent" }, sent),
      sample({ event: "received" }, received),
      sample({ event: "deleted" }, deleted),
      sample({ event: "dead_letter" }, deadLetters),
    ]),
  ),
];
