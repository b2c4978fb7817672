/**
 * The layout of `--help`. It fits into 80 columns, and begins with what a new user needs.
 * @module
 */
import { type Command, Help, type HelpConfiguration, type Option } from "commander";
import { basicsHeading } from "./flags.ts";

/** A longer flag gets a line of its own, because it would leave no room for the descriptions. */
const termColumnsMax = 26;

const standard = Help.prototype;

/** Commands inherit this from the program. */
export const helpLayout: HelpConfiguration = {
  padWidth: (command, help) => Math.min(standard.padWidth(command, help), termColumnsMax),
  subcommandTerm: (command) => standard.subcommandTerm(command).replace(" [options]", ""),
  formatItem(term, columns, description, help) {
    const isLong = term.length > columns && description !== "";
    const item = standard.formatItem.call(help, isLong ? "" : term, columns, description, help);
    return isLong ? `  ${term}\n${item}` : item;
  },
};

/** The names of subcommands in the order of the help text, by their heading. */
export type CommandSections = Readonly<Record<string, readonly string[]>>;

export function arrangeCommands(parent: Command, sections: CommandSections): void {
  const names = Object.values(sections).flat();
  const commands = parent.commands as Command[];
  commands.sort((one, other) => names.indexOf(one.name()) - names.indexOf(other.name()));
  for (const [heading, members] of Object.entries(sections))
    for (const command of commands)
      if (members.includes(command.name())) command.helpGroup(heading);
  parent.commandsGroup("Help:").helpCommand("help [command]", "show the help for a command");
}

const headingOf = (option: Option): string => option.helpGroupHeading ?? basicsHeading;
const isBasic = (option: Option): boolean => headingOf(option) === basicsHeading;

/** The options whose flag or heading contains the word after `--help`. */
function askedFor({ args }: Command, options: Option[]): Option[] {
  const word = args.find((_, at) => ["--help", "-h"].includes(args[at - 1]))?.toLowerCase();
  if (word === undefined) return [];
  if (word === "all") return options;
  return options.filter((one) => `${headingOf(one)} ${one.long}`.toLowerCase().includes(word));
}

/** Lists only the names of the options, under their headings. */
function indexOf(options: Option[], help: Help): string {
  const sections = [...Map.groupBy(options, headingOf)].flatMap(([heading, members]) => {
    const flags = members.map(({ long }) => long).join(" ");
    return [`  ${heading}`, help.formatItem("", 0, flags, help)];
  });
  return [
    "More settings (for details: --help tls, --help backup … or --help all):",
    ...sections,
  ].join("\n");
}

/**
 * Shortens the help of a command that accepts every setting. It describes only the basic ones, and
 * lists the others by name. `--help WORD` describes those that match the word.
 * @param examples - Shown after the basic settings.
 * @param notes - Shown at the end.
 */
export function shortenHelp(command: Command, examples: string, notes: string): void {
  const formatHelp = (_: Command, help: Help): string => {
    const all = help.visibleOptions(command);
    const asked = askedFor(command, all);
    help.visibleOptions = () => (asked.length > 0 ? asked : all.filter(isBasic));
    const described = standard.formatHelp.call(help, command, help);
    if (asked.length > 0) return `${described}\n${notes}\n`;
    const others = all.filter((option) => !isBasic(option));
    return `${described}\n${examples}\n\n${indexOf(others, help)}\n\n${notes}\n`;
  };
  command.configureHelp({ ...helpLayout, formatHelp });
}
