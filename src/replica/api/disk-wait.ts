/**
 * Lets a client wait for records on disk while the node serves other clients. See
 * docs/design/data-path.md#cold-reads.
 * @module
 */
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";

/**
 * A data command with the right number of arguments. The arguments are valid only until the next
 * command is returned.
 */
export interface NamedCommand {
  readonly spec: CommandSpec;
  readonly db: number;
  readonly args: Args;
}

/**
 * A front end keeps one for each client, and passes it with a command. If a read or a write returns
 * `waiting`, the command has had no effect and no reply. The client then starts no further command
 * until `resume`, and then repeats its checks and submits the same command again.
 */
export class DiskWait {
  /** True from such an outcome until `resume` is called. */
  isWaiting = false;
  /** Number of attempts of the current command that needed a disk read, and their units of work. */
  rounds = 0;
  units = 0;
  /**
   * The record at which the last attempt stopped, and how many consecutive attempts stopped there.
   */
  miss = 0;
  repeats = 0;
  /** The command's random number sequence. */
  draws = 0;
  /** The `commandNumber` of the last command that was resumed because the disk hangs. */
  interrupted = -1;
  /** Called in a later tick, outside of any command. */
  readonly resume: () => void;
  /**
   * The commands that the client has pipelined after this one. Their records are fetched together.
   */
  readonly upcoming: () => Iterable<NamedCommand>;
  /**
   * Returns a number that changes with each new command of the client. It lets the engine keep a
   * result for the next attempt, although the client may give a command up instead of repeating it.
   */
  readonly commandNumber: () => number;

  constructor(
    resume: () => void,
    upcoming: () => Iterable<NamedCommand> = () => [],
    commandNumber: () => number = () => 0,
  ) {
    this.resume = resume;
    this.upcoming = upcoming;
    this.commandNumber = commandNumber;
  }

  /** True if this node's disk hangs, so that only the leader can run the current command. */
  get isInterrupted(): boolean {
    return this.interrupted === this.commandNumber();
  }
}
