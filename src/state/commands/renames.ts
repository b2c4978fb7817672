/**
 * The commands that `rename-command` has renamed or disabled. Clients and scripts use the new
 * names, while ACL rules, statistics and the log keep using the original ones, as in Redis.
 * Names are in lower case, with one character per byte.
 * @module
 */

/** Maximum length of a new name in bytes. */
export const newNameBytesMax = 128;

/** Command names are case-insensitive only in their ASCII letters. */
export function lowerName(name: string): string {
  return name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());
}

export class CommandRenames {
  static readonly none = new CommandRenames(new Map());
  /** The result of the last `parse`, because consecutive log entries have the same renames. */
  private static parsed = CommandRenames.none;

  /** The form in the log: each original name and its new name, all separated by single spaces. */
  readonly text: string;
  private readonly newNames: ReadonlyMap<string, string>;
  private readonly originals = new Map<string, string>();

  /** @param newNames - By original name; "" for a disabled command. No name contains a space. */
  constructor(newNames: ReadonlyMap<string, string>) {
    this.newNames = newNames;
    this.text = [...newNames].flat().join(" ");
    for (const [original, name] of newNames) if (name !== "") this.originals.set(name, original);
  }

  /** The inverse of `text`. Returns null if the text is not a list of pairs. */
  static parse(text: string): CommandRenames | null {
    if (text === CommandRenames.parsed.text) return CommandRenames.parsed;
    const words = text.split(" ");
    if (words.length % 2 !== 0) return null;
    const newNames = new Map<string, string>();
    for (let at = 0; at < words.length; at += 2) newNames.set(words[at], words[at + 1]);
    CommandRenames.parsed = new CommandRenames(newNames);
    return CommandRenames.parsed;
  }

  get isEmpty(): boolean {
    return this.newNames.size === 0;
  }

  /** The name by which clients call a command; "" if the command is disabled. */
  nameOf(original: string): string {
    return this.newNames.get(original) ?? original;
  }

  /** The original name of the command that clients call by `name`; "" if that name was removed. */
  originalOf(name: string): string {
    return this.originals.get(name) ?? (this.newNames.has(name) ? "" : name);
  }

  /** These renames and one more. @param name - "" disables the command. */
  with(original: string, name: string): CommandRenames {
    const newNames = new Map(this.newNames).set(original, name);
    if (name === original) newNames.delete(original);
    return new CommandRenames(newNames);
  }
}
