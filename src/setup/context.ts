/**
 * What the checks of a node's setup need from the program that starts it, which is the command line
 * or an application that uses the library.
 * @module
 */
import type { Clock, Disk, Volumes } from "../base/ports.ts";

export interface SetupContext {
  readonly disk: Disk;
  readonly volumes: Volumes;
  readonly clock: Clock;
  readonly environment: Record<string, string | undefined>;
}
