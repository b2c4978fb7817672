/**
 * The feature level is the version of a database. It decides what a log entry does, and which
 * formats and peer messages the nodes use. A build supports a range of levels, so that nodes of two
 * builds can share a log. CONTRIBUTING.md says which changes need a new level.
 * @module
 */

export interface Build {
  readonly levelMin: number;
  readonly levelMax: number;
  /** The first level of each data command that level 1 lacks, by the command's name. */
  readonly commandLevels: ReadonlyMap<string, number>;
}

export const thisBuild: Build = { levelMin: 1, levelMax: 1, commandLevels: new Map() };

/** True if a command exists at a level. */
export function hasCommand({ commandLevels }: Build, level: number, name: string): boolean {
  return commandLevels.size === 0 || (commandLevels.get(name) ?? 1) <= level;
}
