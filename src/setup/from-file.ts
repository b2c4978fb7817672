/**
 * Classifies each entry of a configuration file as a setting of `serve`, a parameter of CONFIG SET,
 * an ACL user, a renamed command, another file, or a line without effect. An unknown name is an
 * error, so that a misspelt setting is not silently ignored. Errors never repeat a value, which may
 * be a secret.
 * @module
 */

import { createHash } from "node:crypto";
import { isAbsolute, join } from "node:path";
import { givenPath } from "../platform/process/given-path.ts";
import { additive, meaningOf } from "../servers/redis/config/lines.ts";
import { digestName, storedPasswords } from "../servers/redis/config/options.ts";
import { canonical, sharedKind } from "../servers/redis/config/parameters.ts";
import type { Setting } from "../settings/spec.ts";
import { findSetting } from "../settings/table.ts";
import { CommandRenames } from "../state/commands/renames.ts";
import { bytesOf, type FileEntry, readConfiguration, textOf } from "./file.ts";
import { invalid, type Origin } from "./parse.ts";
import { withRename } from "./renames.ts";

export interface ConfigurationFile {
  /** Used in error messages. */
  readonly name: string;
  /** One character per byte. */
  readonly text: string;
}

/** Reads the files that an `include` line specifies. The path may contain wildcards. */
export type Include = (pattern: string) => readonly ConfigurationFile[];

/** The unparsed settings of `serve`, by name. */
export type Given = Map<string, { texts: string[]; origin: Origin }>;

/** The name and location of a line. */
export type Place = Pick<FileEntry, "name" | "origin">;

/** The settings of `serve` that have a different name in Redis. */
export const renamed: ReadonlyMap<string, string> = new Map([
  ["tls-cert-file", "tls-cert"],
  ["tls-key-file", "tls-key"],
  ["tls-ca-cert-file", "tls-ca"],
]);

/** Older names of parameters that are also settings of `serve`. */
const settingAliases: ReadonlySet<string> = new Set(["lua-time-limit", "slave-priority"]);

/** The lines of redis.conf that are neither settings of `serve` nor parameters of CONFIG SET. */
export const directives: ReadonlySet<string> = new Set([
  "dir",
  "include",
  "rename-command",
  "user",
]);

/** Redis resolves these paths relative to `dir`. */
const paths = ["aclfile", "unixsocket", ...renamed.values()];
/** The lines that show that Redis has kept its data in files. */
const persistence = /^(save|appendonly|dbfilename|appendfilename|appenddirname)$/;
/** The settings for which Redis writes an empty value if they are not set. */
export const unsetIfEmpty =
  /^(notify-keyspace-events|tls-(protocols|ciphers|ciphersuites|key-file-pass))$/;
const includeDepthMax = 16;

const sha256 = (bytes: string): string =>
  createHash("sha256").update(bytes, "latin1").digest("hex");

/**
 * Converts a word of a `user` line into an ACL file rule, replacing passwords with their digests.
 */
function ruleOf(word: string, origin: Origin): string {
  if (/^[<>]/.test(word)) return (word[0] === ">" ? "#" : "!") + sha256(word.slice(1));
  if (word === "" || (/^\(.*\)$/.test(word) ? /[\n\r]/ : /[ \t\n\r]/).test(word))
    throw invalid(origin, "user: only passwords and selectors may be empty or contain spaces");
  return word;
}

/** Where a Redis server with the same configuration keeps its data. */
export interface RedisFileNames {
  /** Null if nothing indicates that the configuration comes from Redis. */
  readonly directory: string | null;
  readonly rdb: string;
  readonly aof: string;
  readonly aofDirectory: string;
  /** True for `appendonly yes`, with which Redis ignores the dump. */
  readonly usesAof: boolean;
}

export class FileSettings {
  readonly given: Given = new Map();
  /** Values for CONFIG SET by canonical name, one character per byte. */
  readonly parameters = new Map<string, { readonly text: string; readonly origin: Origin }>();
  /** The `user` lines, as lines of an ACL file. */
  readonly users: string[] = [];
  /** True if an included file or a flag has a `user` line. CONFIG REWRITE then writes no users. */
  includesUsers = false;
  renames = CommandRenames.none;
  readonly withoutEffect: Place[] = [];
  /** The value of `requirepass-digest`, if `given` does not have the password. */
  password: { readonly digest: string; readonly origin: Origin } | undefined;
  /** The digest of a `requirepass` that the line of the default user overrides. */
  overriddenDigest: string | undefined;
  /** The `appendfsync` line. */
  fsync: { readonly text: string; readonly origin: Origin } | undefined;
  /** The `dir` line. */
  directory: { readonly path: string; readonly origin: Origin } | undefined;
  private readonly persistenceLines = new Map<string, string>();
  private readonly include: Include;
  private readonly home: string | undefined;

  /**
   * @param flags - Redis flags, which are treated as additional lines at the end of the file.
   * @throws CONFIG_INVALID, and the errors of `include`.
   */
  constructor(
    file: ConfigurationFile | undefined,
    include: Include = () => [],
    flags: readonly FileEntry[] = [],
    home?: string,
  ) {
    this.home = home;
    this.include = include;
    if (file !== undefined) this.read(readConfiguration(file.text, file.name), 0);
    for (const { words, origin } of flags)
      if (words.length === 0) throw invalid(origin, "the value is missing");
    this.read(flags, 1);
    this.preferDefaultUser();
    if (this.directory === undefined) return;
    const { origin } = this.directory;
    for (const name of paths) {
      const line = this.given.get(name);
      if (line !== undefined) line.texts[0] = this.located(line.texts[0], line.origin);
    }
    // Redis's files are plaintext, so the data gets its own directory.
    if (this.given.has("data-dir")) this.withoutEffect.push({ name: "dir", origin });
    else this.given.set("data-dir", { texts: [this.located("data", origin)], origin });
  }

  get redisFiles(): RedisFileNames {
    const lines = this.persistenceLines;
    return {
      // Without a `dir` line, Redis uses its working directory.
      directory: this.directory?.path ?? (lines.size > 0 ? "." : null),
      rdb: lines.get("dbfilename") || "dump.rdb",
      aof: lines.get("appendfilename") || "appendonly.aof",
      aofDirectory: lines.get("appenddirname") || "appendonlydir",
      usesAof: lines.get("appendonly")?.toLowerCase() === "yes",
    };
  }

  /** As in Redis, the passwords in the `user default` line replace the one from `requirepass`. */
  private preferDefaultUser(): void {
    const plain = this.given.get("requirepass");
    // A digest is newer than the `user` lines that CONFIG REWRITE cannot change.
    const hashed = this.includesUsers ? undefined : this.password;
    const required = plain ? { ...plain, digest: sha256(bytesOf(plain.texts[0])) } : hashed;
    const rules = this.users.find((line) => line.startsWith("user default "))?.split(" ") ?? [];
    const digests = rules.filter((rule) => rule.startsWith("#"));
    if (required === undefined || rules.some((rule) => /^nopass$/i.test(rule))) return;
    const { digest } = required;
    if (digest === storedPasswords || digests.every((rule) => rule === `#${digest}`)) return;
    this.given.delete("requirepass");
    this.password = undefined;
    this.overriddenDigest = digest;
  }

  private located(text: string, origin: Origin): string {
    const path = givenPath(text, origin, this.home);
    return isAbsolute(path) ? path : join(this.directory?.path ?? "", path);
  }

  /** @param depth - The include depth, which is 0 for the main file. */
  private read(entries: readonly FileEntry[], depth: number): void {
    for (const entry of entries) {
      if (entry.name !== "include") {
        this.take(entry);
        this.includesUsers ||= depth > 0 && entry.name === "user";
        continue;
      }
      if (depth === includeDepthMax) throw invalid(entry.origin, "the files include each other");
      for (const file of this.include(this.located(textOf(onlyWord(entry)), entry.origin)))
        this.read(readConfiguration(file.text, file.name), depth + 1);
    }
  }

  private take(entry: FileEntry): void {
    const { name, words, origin } = entry;
    if (name === "user") {
      const rules = words.map((word) => ruleOf(word, origin));
      this.users.push(`user ${rules.join(" ")}`);
    } else if (name === "dir")
      this.directory = { path: givenPath(textOf(onlyWord(entry)), origin, this.home), origin };
    else if (name === "rename-command") this.renames = withRename(this.renames, entry);
    else if (name === "requirepass" || name === digestName) this.takePassword(entry);
    else if (name === "appendfsync") this.takeFsync(entry);
    else {
      const own = renamed.get(name) ?? (settingAliases.has(name) ? canonical(name) : name);
      const row = findSetting(own);
      if (row === null || sharedKind(own) !== undefined) this.takeParameter(entry);
      else this.takeSetting(own, row, entry);
    }
  }

  /**
   * Every stock redis.conf has `everysec`, so a file is never allowed to make the node less
   * durable.
   */
  private takeFsync({ name, words, origin }: FileEntry): void {
    const meaning = meaningOf(name, words);
    if (meaning?.use === "refused") throw invalid(origin, `${name}: ${meaning.why}`);
    this.fsync = { text: words[0].toLowerCase(), origin };
  }

  private takePassword(entry: FileEntry): void {
    const { name, words, origin } = entry;
    if (words.length !== 1) throw invalid(origin, oneValue);
    const [word] = words;
    this.given.delete("requirepass");
    this.password = undefined;
    // As in Redis, the file then sets no password. One that is stored with the data stays.
    if (word === "") return;
    if (name === digestName) {
      if (!/^[0-9a-f]{64}$/i.test(word) && word !== storedPasswords)
        throw invalid(origin, "must be 64 hexadecimal digits");
      this.password = { digest: word.toLowerCase(), origin };
    } else if (bytesOf(textOf(word)) === word && !word.includes("\0"))
      this.given.set(name, { texts: [textOf(word)], origin });
    // A setting cannot contain bytes that are not valid text.
    else this.password = { digest: sha256(word), origin };
  }

  private takeSetting(name: string, row: Setting, entry: FileEntry): void {
    const { words, origin } = entry;
    if (row.kind === "list") {
      const before = this.given.get(name);
      const isReplaced = row.redis === true && before?.origin !== origin;
      if (before === undefined || isReplaced)
        this.given.set(name, { texts: words.map(textOf), origin });
      else before.texts.push(...words.map(textOf));
    } else if (words.length !== 1) throw invalid(origin, oneValue);
    else if (words[0] === "" && (name !== entry.name || unsetIfEmpty.test(name)))
      this.given.delete(name);
    else this.given.set(name, { texts: [settingText(name, row, words[0])], origin });
  }

  private takeParameter({ name: given, words, origin }: FileEntry): void {
    const meaning = meaningOf(given, words);
    if (meaning === null) throw invalid(origin, "unknown setting");
    if (meaning.use === "refused") throw invalid(origin, `${given}: ${meaning.why}`);
    if (persistence.test(given)) this.persistenceLines.set(given, textOf(words[0] ?? ""));
    if (meaning.use === "inert" || meaning.use === "ignored")
      this.withoutEffect.push({ name: given, origin });
    if (!("text" in meaning)) return;
    const name = canonical(given);
    const before = additive.has(name) && meaning.text !== "" ? this.parameters.get(name) : null;
    const text = before?.text ? `${before.text} ${meaning.text}` : meaning.text;
    this.parameters.set(name, { text, origin });
  }
}

const oneValue = "takes one value. Put a value with spaces in quotes";

function onlyWord({ words, origin }: FileEntry): string {
  if (words.length !== 1) throw invalid(origin, oneValue);
  if (words[0] === "") throw invalid(origin, "must not be empty");
  return words[0];
}

/** The text for a setting of `serve`. The input may use any spelling that CONFIG SET accepts. */
export function settingText(name: string, row: Setting, word: string): string {
  if (row.kind === "choice")
    return row.choices.find((choice) => choice.toLowerCase() === word.toLowerCase()) ?? word;
  const meaning = row.kind === "count" || row.kind === "size" ? meaningOf(name, [word]) : null;
  if (meaning?.use !== "effective") return textOf(word);
  return String(Math.min(Number(meaning.text), Number.MAX_SAFE_INTEGER));
}
