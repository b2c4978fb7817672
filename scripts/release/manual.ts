/**
 * Generates the manual page and the bash completion from the command-line definitions.
 * @module
 */
import type { Command } from "commander";
import { build, type Invocation } from "../../src/cli/program.ts";
import type { ServedNode } from "../../src/cli/serve/serve.ts";

/** All commands by their words after "strongroom". No action runs, so they need no context. */
function commands(version: string): Map<string, Command> {
  const program = build({ version, context: {}, parts: {} } as Invocation<ServedNode>, () => {});
  const all = new Map([["", program]]);
  for (const [words, command] of all)
    for (const inner of command.createHelp().visibleCommands(command))
      if (inner.name() !== "help") all.set(`${words} ${inner.name()}`.trim(), inner);
  return all;
}

const optionsOf = (command: Command) => command.createHelp().visibleOptions(command);

/** Escapes text for roff. A line must not begin with a dot or an apostrophe. */
const roff = (text: string): string =>
  text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replace(
      /[^\n -~]/gu,
      (sign) => `\\[u${sign.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}]`,
    )
    .replace(/^[.']/gm, "\\&$&");

export function manualPage(version: string, timeS: number): string {
  const date = new Date(timeS * 1000).toISOString().slice(0, 10);
  const lines = [
    `.TH STRONGROOM 1 ${date} "Strongroom ${version}"`,
    ".SH NAME\nstrongroom \\- Redis\\-compatible database that encrypts everything it stores",
    ".SH SYNOPSIS\n.B strongroom\n.I command\n.RI [ options ]",
    ".SH COMMANDS",
  ];
  for (const [words, command] of commands(version)) {
    if (command.commands.length > 0) continue;
    lines.push(`.SS "${roff(`${words} ${command.usage()}`)}"`);
    lines.push(roff(command.description() || command.summary()));
    for (const { flags, description, long } of optionsOf(command))
      if (long !== "--help") lines.push(`.TP\n\\fB${roff(flags)}\\fR\n${roff(description)}`);
  }
  lines.push(
    ".SH EXIT STATUS",
    "0: done. 1: refused. 2: wrong usage. 3: a check found a problem. 70: a bug.",
    "78, only under systemd: a KEK or a setting is wrong.",
    ".SH FILES\n.TP\n.I /etc/strongroom/strongroom.conf\nSettings of the Debian package's service.",
  );
  return `${lines.join("\n")}\n`;
}

export function bashCompletion(version: string): string {
  const rows = [...commands(version)].map(([words, command]) => {
    const inner = command.commands.map((each) => each.name());
    const options = optionsOf(command).map(({ long }) => long);
    return `    ["strongroom${words && ` ${words}`}"]="${[...inner, ...options].join(" ")}"`;
  });
  return `# Completion of strongroom for bash, and for zsh with bashcompinit.
_strongroom() {
  local -A next=(
${rows.join("\n")}
  )
  local command=strongroom word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [[ -n \${next["$command $word"]-} ]] && command="$command $word"
  done
  [[ $3 == --* && $2 != -* ]] || COMPREPLY=($(compgen -W "\${next[$command]}" -- "$2"))
}
complete -o default -F _strongroom strongroom
`;
}
