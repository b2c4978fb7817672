/**
 * The commands that a machine's errors offer, complete with its addresses and the settings that it
 * was started with.
 * @module
 */
import {
  type ErrorCode,
  type ErrorFacts,
  isStrongroomError,
  StrongroomError,
} from "../../base/errors.ts";
import { othersIn } from "../../cluster/machines/addresses.ts";
import { isRecovering } from "../../replica/api/machine-api.ts";
import { votersMin } from "../../storage/log/etcd/members/plan.ts";
import { commandLine } from "../command-line.ts";
import { givenFlags } from "../flags.ts";
import type { Host } from "./host.ts";

type Machine = Pick<Host, "request" | "file" | "own" | "etcdDir" | "fallback">;

/** Up to three machines cannot lose their majority and still have two survivors that vote. */
const mayHaveSurvivors = ({ file }: Machine): boolean => othersIn(file).length >= votersMin;

export const omitSurvivors = (machine: Machine): string =>
  mayHaveSurvivors(machine)
    ? "; if another one has survived, omit it from --lost, and run the command there too"
    : "";

/** The command that continues the cluster on this machine, in backticks. */
export function recoverCommand(machine: Machine, ...flags: string[]): string {
  return commandWithLost(machine, machine.request.options.lost as string | undefined, flags);
}

/** @param given - The value of `--lost`. By default, it names all other machines. */
function commandWithLost({ request, file }: Machine, given?: string, flags: string[] = []): string {
  const lost = (file.state === "renew" ? file.lost : (given ?? othersIn(file).join())) || "none";
  const { ignoreBackup, from } = request.options;
  const words = ["cluster", "recover", "--lost", lost, "--yes"];
  if (ignoreBackup === true && !flags.includes("--ignore-backup")) words.push("--ignore-backup");
  if (from !== undefined && !flags.includes("--from")) words.push("--from", String(from));
  return commandLine(request, [...words, ...flags]);
}

function setupCommand({ request, own }: Machine, ...words: string[]): string {
  const addresses = Object.entries(givenFlags(own.flags));
  const flags = addresses.flatMap(([name, value]) => [`--${name}`, String(value)]);
  return commandLine(request, ["cluster", ...words, ...flags]);
}

const rejoinCommand = (machine: Machine): string =>
  setupCommand(machine, "join", "TOKEN", "--replace", machine.file.address);

const discardEntries = (machine: Machine): string =>
  (mayHaveSurvivors(machine) && !machine.fallback
    ? "if another machine has survived, recover on that one; "
    : "") +
  "to continue with the node's data, and discard the rest, run " +
  recoverCommand(machine, "--from", machine.file.nodes[machine.file.address] ?? "NODE");

/** The command names the timeline, because a restored database has several. */
function restoreOrDiscard(machine: Machine, { timeline }: ErrorFacts): string {
  const dataDir = machine.own.settings["data-dir"];
  const words = ["backup", "restore", "--data-dir", dataDir];
  if (timeline !== undefined) words.push("--timeline", timeline);
  const restore = commandLine(machine.request, words);
  return (
    `to keep those writes, stop this machine, move ${dataDir} and ${machine.etcdDir} aside, and ` +
    `run ${restore} and then ${setupCommand(machine, "init")}; to discard them, run ` +
    recoverCommand(machine, "--ignore-backup")
  );
}

/** The data directory may have entries from the recovery, which the other machines do not have. */
const abandonRecovery = (machine: Machine): string =>
  `move ${machine.own.settings["data-dir"]} aside, and run ${rejoinCommand(machine)}`;

const withMajority = (machine: Machine): string =>
  isRecovering(machine.file)
    ? `give up this recovery: ${abandonRecovery(machine)}`
    : "no recovery is needed, so follow `strongroom cluster doctor`";

function withoutMajority(machine: Machine): string {
  if (!mayHaveSurvivors(machine))
    return `stop all other machines, and run ${commandWithLost(machine)}`;
  if (machine.file.state === "salvage")
    return (
      "the recovery has already chosen this machine, so stop all others, including one on which " +
      `this command is waiting, and run ${recoverCommand(machine)} only here`
    );
  return (
    "name the lost machines in --lost, and run the command on each survivor; one that does not " +
    "work must be stopped and named too"
  );
}

const advice: Partial<Record<ErrorCode, (machine: Machine, facts: ErrorFacts) => string>> = {
  CONFIRMATION_MISSING: (machine) => `if that is acceptable, run ${recoverCommand(machine)}`,
  DATA_DIR_EMPTIED: (machine) =>
    "mount the missing volume; if it is lost, get a token with `strongroom cluster token` on " +
    `another machine, and run ${rejoinCommand(machine)} (see docs/operations/cluster.md)`,
  MACHINE_MEMBER_LOST: (machine) =>
    `get a token with \`strongroom cluster token\` on another machine, and run ` +
    `${rejoinCommand(machine)}; if no majority is left, run ${recoverCommand(machine)}`,
  MACHINE_SUPERSEDED: (machine) =>
    `move ${machine.own.settings["data-dir"]} aside, and run ` +
    `${setupCommand(machine, "join", "TOKEN")} with a current token and KEKs; if that cluster ` +
    "was only a copy or a stolen machine, stop or block it, stop all machines, and run " +
    recoverCommand(machine, "--ignore-backup"),
  RECOVERY_BACKUP_AHEAD: restoreOrDiscard,
  RECOVERY_BACKUP_UNCHECKED: (machine) =>
    "correct --backup or repair the destination, and repeat the command; to continue without " +
    `the comparison, run ${recoverCommand(machine, "--ignore-backup")}`,
  RECOVERY_FORK: discardEntries,
  RECOVERY_LATER_ENTRIES: discardEntries,
  RECOVERY_NOT_LOST: (machine) =>
    `if a majority works, ${withMajority(machine)}; otherwise, ${withoutMajority(machine)}`,
  RECOVERY_UNFINISHED: (machine) =>
    `run ${recoverCommand(machine)}; if the other machines have returned instead, ` +
    abandonRecovery(machine),
};

/** These say that the cluster runs elsewhere, so a recovery on another survivor would split it. */
const ofOtherCluster = /^(RECOVERY_(OTHER_SURVIVOR|STILL_WRITING)|MACHINE_SUPERSEDED)$/;

/** The comparison of the survivors sees only their positions, so it may choose unusable data. */
function otherSurvivor({ fallback }: Machine, code: ErrorCode): string {
  if (!fallback || ofOtherCluster.test(code)) return "";
  return (
    "if this machine's data is unusable or incomplete, leave it stopped, and run the command on " +
    `${fallback.survivors.join(" and ")}, which has also survived, with --lost ${fallback.lost}; ` +
    "otherwise, "
  );
}

/** Replaces the general advice of an error with the commands for this machine. */
export function withCommands(machine: Machine, error: unknown): unknown {
  if (!isStrongroomError(error)) return error;
  const { code, detail, facts } = error;
  const todo = otherSurvivor(machine, code) + (advice[code]?.(machine, facts) ?? error.todo);
  return todo === error.todo ? error : new StrongroomError(code, detail, { cause: error, todo });
}
