/**
 * The feature level is the version of a database. It determines what a log entry does, and which
 * formats and peer messages the nodes use. A build supports a range of levels, so that nodes of two
 * builds can share a log. Level 1 is frozen; CONTRIBUTING.md says which changes need a new level.
 * @module
 */

export interface Build {
  readonly levelMin: number;
  readonly levelMax: number;
  /** The level that introduced each command added after level 1, by command name. */
  readonly commandLevels: ReadonlyMap<string, number>;
}

export const thisBuild: Build = { levelMin: 1, levelMax: 1, commandLevels: new Map() };

/** True if a command exists at a level. */
export function hasCommand({ commandLevels }: Build, level: number, name: string): boolean {
  return commandLevels.size === 0 || (commandLevels.get(name) ?? 1) <= level;
}
