/**
 * The text that replaces the command line in the process list, where every user of the machine
 * could otherwise read passwords, tokens and key names. It keeps only words that are known to be
 * harmless. scripts/program.sh recognizes a process by the program's path, and
 * scripts/cluster/services.ts by its data directory.
 * @module
 */

const commandName = /^[a-z][a-z-]*$/;
/** The second word of any other command may be data. */
const withSubcommands: readonly string[] = ["backup", "cluster", "keys"];
const placeFlag = /^--(data-dir|config)(=|$)/;

/** @param argv - The program's path, and its arguments. */
export function titleOf([program, ...words]: readonly string[]): string {
  const names = words.slice(0, withSubcommands.includes(words[0]) ? 2 : 1);
  const flags = words.flatMap((word, at) => {
    if (word === "--machine-node") return word;
    if (!placeFlag.test(word)) return [];
    return words.slice(at, word.includes("=") ? at + 1 : at + 2);
  });
  const command = names.filter((name) => commandName.test(name));
  return ["strongroom", program, ...command, ...flags].join(" ");
}
