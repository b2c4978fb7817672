/**
 * The commands for cluster clients, and MIGRATE.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { asking, cluster } from "./cluster.ts";
import { migrate } from "./migrate.ts";
import { readonly } from "./readonly.ts";
import { readwrite } from "./readwrite.ts";

export const clusterCommands: readonly ServerCommand[] = [
  asking,
  cluster,
  migrate,
  readonly,
  readwrite,
];
