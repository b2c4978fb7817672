/**
 * The Pub/Sub commands.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { publish, spublish } from "./publish.ts";
import { pubsub } from "./pubsub.ts";
import { subscribing } from "./subscribe.ts";

export const pubsubCommands: readonly ServerCommand[] = [publish, spublish, pubsub, ...subscribing];
