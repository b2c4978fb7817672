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
  queue: Queue;
  onDone: () => void;
  onClose: () => void;
}

export function Send({ queue: { name, fifo }, onDone, onClose }: QueueChange) {
  const [body, setBody] = useState("");
  const [group, setGroup] = useState("");
  const run = async (requestId: string) => {
    if (new Blob([body]).size > bodyBytesMax)
      throw new Error("The console can send at most 60 KiB. Use an SQS client");
    await admin.sendMessage({ requestId, queue: name, body, group });
    onDone();
    return "The message was sent.";
  };
  return (
    <ChangeDialog title={`Send to ${name}`} verb="Send" run={run} onClose={onClose}>
      <Field mono required label="Body" rows={8} value={body} onValue={setBody} />
      {fifo && <Field mono required label="Message group" value={group} onValue={setGroup} />}
    </ChangeDialog>
  );
}

export function Purge({ queue, onDone, onClose }: QueueChange) {
  const { name } = queue;
  const run = async (requestId: string) => {
    const { deleted } = await admin.purgeQueue({ requestId, queue: name });
    onDone();
    return `Deleted ${plural(deleted, "message")}.`;
  };
  return (
    <ChangeDialog title={`Purge ${name}`} verb="Purge" typed={name} run={run} onClose={onClose}>
      <p>
        The queue has {plural(messagesIn(queue), "message")}. All of them will be deleted, including
        those in flight. This cannot be undone.
      </p>
    </ChangeDialog>
  );
}

export function Redrive({ queue: { name }, onDone, onClose }: QueueChange) {
  const [destination, setDestination] = useState("");
  const [rate, setRate] = useState("");
  const run = async (requestId: string) => {
    if (!/^\d{0,3}$/.test(rate)) throw new Error("The rate must be a whole number up to 500");
    const { count } = await admin.redriveQueue({
      requestId,
      queue: name,
      destination,
      rate: +rate,
    });
    onDone();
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
