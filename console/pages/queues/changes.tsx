/**
 * The dialogs that change a queue.
 * @module
 */
import { useState } from "preact/hooks";
import type { Queue } from "../../../src/proto/strongroom/admin/v1/queues_pb.ts";
import { admin } from "../../api/client.ts";
import { Field } from "../../ui/controls.tsx";
import { ChangeDialog } from "../../ui/dialog.tsx";
import { plural } from "../../ui/format.ts";

/** A request to the admin port is limited to 64 KiB. */
const bodyBytesMax = 60 * 1024;

export const messagesIn = ({ visible, inFlight, delayed }: Queue): bigint =>
  visible + inFlight + delayed;

interface QueueChange {
  /** The node refuses the change if another queue has taken this one's name. */
  queue: Queue;
  onClose: () => void;
}

export function NewQueue({ onDone, onClose }: { onDone: (name: string) => void; onClose(): void }) {
  const [name, setName] = useState("");
  const [timeout, setTimeoutText] = useState("30");
  const [days, setDays] = useState("4");
  const [target, setTarget] = useState("");
  const [receives, setReceives] = useState("5");
  const run = async (requestId: string) => {
    // The node uses only the name in the ARN.
    const deadLetterTargetArn = `arn:aws:sqs:us-east-1:000000000000:${target}`;
    const policy = JSON.stringify({ deadLetterTargetArn, maxReceiveCount: Number(receives) });
    const attributes = {
      VisibilityTimeout: timeout,
      MessageRetentionPeriod: String(Number(days) * 86_400),
      ...(target === "" ? {} : { RedrivePolicy: policy }),
    };
    const { created } = await admin.createQueue({ requestId, queue: name, attributes });
    onDone(name);
    return created
      ? `Created ${name}.`
      : ({ tone: "info", text: `${name} already exists.` } as const);
  };
  const number = { type: "number", required: true } as const;
  return (
    <ChangeDialog title="New queue" verb="Create" run={run} onClose={onClose}>
      <Field
        mono
        required
        label="Name"
        hint="Letters, digits, hyphens and underscores. End it with .fifo for a FIFO queue."
        value={name}
        onValue={setName}
      />
      <div class="form-row">
        <Field
          {...number}
          label="Visibility timeout in seconds"
          value={timeout}
          onValue={setTimeoutText}
        />
        <Field {...number} label="Retention in days" value={days} onValue={setDays} />
      </div>
      <div class="form-row">
        <Field
          mono
          label="Dead-letter queue"
          placeholder="None"
          value={target}
          onValue={setTarget}
        />
        {target !== "" && (
          <Field
            {...number}
            label="After how many receives"
            value={receives}
            onValue={setReceives}
          />
        )}
      </div>
    </ChangeDialog>
  );
}

export function Send({ queue: { name, id, fifo }, onClose }: QueueChange) {
  const [body, setBody] = useState("");
  const [group, setGroup] = useState("");
  const run = async (requestId: string) => {
    if (new Blob([body]).size > bodyBytesMax)
      throw new Error("The console can send at most 60 KiB. Use an SQS client");
    await admin.sendMessage({ requestId, queue: name, id, body, group });
    return "The message was sent.";
  };
  return (
    <ChangeDialog title={`Send to ${name}`} verb="Send" run={run} onClose={onClose}>
      <Field mono required label="Body" rows={8} value={body} onValue={setBody} />
      {fifo && <Field mono required label="Message group" value={group} onValue={setGroup} />}
    </ChangeDialog>
  );
}

export function Purge({ queue, onClose }: QueueChange) {
  const { name, id } = queue;
  const run = async (requestId: string) => {
    const { deleted } = await admin.purgeQueue({ requestId, queue: name, id });
    return `Deleted ${plural(deleted, "message")}.`;
  };
  return (
    <ChangeDialog title={`Purge ${name}`} verb="Purge" typed={name} run={run} onClose={onClose}>
      <p>
        The queue has {plural(messagesIn(queue), "message")}. All of them will be deleted, including
        those in flight and those that arrive until then. This cannot be undone.
      </p>
    </ChangeDialog>
  );
}

export function Redrive({ queue: { name, id }, onClose }: QueueChange) {
  const [destination, setDestination] = useState("");
  const [rate, setRate] = useState("");
  const run = async (requestId: string) => {
    if (rate !== "" && !(/^\d+$/.test(rate) && +rate >= 1 && +rate <= 500))
      throw new Error("The rate must be a whole number from 1 to 500");
    const { count } = await admin.redriveQueue({
      requestId,
      queue: name,
      id,
      destination,
      rate: +rate,
    });
    if (count === 0n) return { tone: "info", text: "There were no messages to move." } as const;
    return `The redrive of ${plural(count, "message")} has started.`;
  };
  return (
    <ChangeDialog title={`Redrive ${name}`} verb="Redrive" run={run} onClose={onClose}>
      <Field
        mono
        label="Destination"
        hint="Leave empty to return each message to its source queue."
        value={destination}
        onValue={setDestination}
      />
      <Field
        type="number"
        label="Messages per second"
        hint="Up to 500. Leave empty for no limit."
        value={rate}
        onValue={setRate}
      />
    </ChangeDialog>
  );
}
