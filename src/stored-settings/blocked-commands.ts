/**
 * The rows of the commands that are blocked for a user because they have crashed a node.
 * `replica/shared/command-blocks.ts` writes and enforces them.
 * @module
 */
import type { Rows } from "./rows.ts";

/** Prefix for a command's code and a user's name. */
export const blockRows = "blocked command ";
export const blockRowName = (user: string, code: number): string => `${blockRows}${code} ${user}`;
/** The row with the time at which all blocks and suspensions were last lifted. */
export const liftedRow = "blocks lifted";

/**
 * Unblocks a user's commands, or all commands if the user is null. The latter also makes each node
 * resume the jobs and indexes that it has suspended before `nowMs`.
 * @returns the number of blocks removed.
 * @throws CommandError if the node does not accept writes.
 */
export async function liftBlocks(rows: Rows, user: string | null, nowMs: number): Promise<number> {
  let found: string[] = [];
  await rows.commit(() => {
    found = rows.namesWith(blockRows).filter((name) => user === null || name.endsWith(` ${user}`));
    const lifted = user === null ? [rows.change(liftedRow, `${Math.floor(nowMs)}`)] : [];
    return [...found.map((name) => rows.change(name, "")), ...lifted];
  });
  return found.length;
}
