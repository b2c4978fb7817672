/**
 * The queue write commands. Clients cannot call them; the SQS front end and the leader propose
 * them.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { cancelMove } from "./cancel-move.ts";
import { changeVisibility } from "./change-visibility.ts";
import { configureQueue } from "./configure.ts";
import { deleteMessages } from "./delete.ts";
import { dropQueue } from "./drop.ts";
import { expireMessages } from "./expire.ts";
import { purgeQueue } from "./purge.ts";
import { receiveMessages } from "./receive.ts";
import { sendMessages } from "./send.ts";
import { startMove } from "./start-move.ts";
import { stepMove } from "./step-move.ts";

export const queueCommands: readonly CommandSpec[] = [
  configureQueue,
  purgeQueue,
  dropQueue,
  sendMessages,
  receiveMessages,
  deleteMessages,
  changeVisibility,
  expireMessages,
  startMove,
  stepMove,
  cancelMove,
].map(({ spec }) => spec);
