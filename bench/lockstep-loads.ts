/**
 * The loads of the lockstep benchmark: those of applications, and single commands with small
 * values.
 * @module
 */
import { type Command, id, mainLoads, random } from "./application-loads.ts";

export interface LockstepLoad {
  readonly name: string;
  /** Each operation is one of these, chosen at random. */
  readonly choices: readonly (readonly Command[])[];
  /** Runs once for each key before the measurement. */
  readonly before?: Command | undefined;
}

export const applicationLoads: readonly LockstepLoad[] = mainLoads.map(
  ({ name, commands, before }) => ({ name, choices: [commands], before }),
);

const single = (line: string): Command[][] => [[line.split(" ")]];
const small = "v".repeat(16);
const set = single(`SET app:key:${id} ${small}`);
const getSession = single(`GET app:session:${id}`);
const saveSession = single(`SET app:session:${id} ${"v".repeat(600)} EX 3600`);

/** These run only if they are named. */
export const otherLoads: readonly LockstepLoad[] = [
  { name: "set", choices: set },
  { name: "get", choices: single(`GET app:key:${id}`), before: set[0][0] },
  { name: "hset", choices: single(`HSET app:hash field:${id} ${small}`) },
  { name: "zadd", choices: single(`ZADD app:ranking ${random} member:${id}`) },
  { name: "lpush", choices: single(`LPUSH app:list ${small}`) },
  {
    name: "mixed",
    choices: [...Array(9).fill(getSession[0]), ...saveSession],
    before: saveSession[0][0],
  },
];
