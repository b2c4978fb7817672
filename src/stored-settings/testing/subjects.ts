/**
 * For tests: the settings whose histories are enumerated, each with a few values in a short
 * notation. `none` is the absence of a line. Letters are passwords, `!` is `off`, `*` is a wider
 * permission, and `_` is none at all. The limit 1 is harsher than 2, and 0 asks for no limit.
 * @module
 */
import type { UserDirectory } from "../users.ts";
import { digestOf } from "./starts.ts";

export const none = "-";

export interface Files {
  readonly config: string;
  readonly acl?: string;
}

export interface Subject {
  readonly kind: "password" | "limit" | "user";
  readonly values: readonly string[];
  /** The parameter that CONFIG SET changes. */
  readonly parameter?: string;
  filesOf(value: string): Files;
  /** Reads files as an operator would, also those that the node has written. */
  valueIn(files: Files): string;
  inEffect(users: UserDirectory): string;
  /** Sets the value by command. */
  set(users: UserDirectory, value: string): Promise<unknown>;
}

const letters = [..."abcz"];
const digests = new Map(letters.map((letter) => [letter, digestOf(letter)]));

function passwordsIn(words: readonly string[]): string {
  const isListed = (letter: string): boolean =>
    words.includes(`>${letter}`) || words.includes(`#${digests.get(letter)}`);
  return letters.filter(isListed).join("");
}

function loginsOf(users: UserDirectory, name: string): string {
  return letters.filter((letter) => users.login(name, Buffer.from(letter)) !== null).join("");
}

export const password: Subject = {
  kind: "password",
  values: [none, "a", "b", "c"],
  parameter: "requirepass",
  filesOf: (value) => ({ config: value === none ? "" : `requirepass ${value}\n` }),
  valueIn: ({ config }) => {
    const word = config.replace("requirepass-digest ", "#").replace("requirepass ", ">");
    return passwordsIn(word.split("\n")) || none;
  },
  inEffect: (users) => (users.isOpen ? none : loginsOf(users, "default")),
  set: (users, value) => users.configure(new Map(), value === none ? "" : value),
};

/** @param texts - The parameter's values, from the default to the harshest. */
export function limit(parameter: string, texts: readonly string[]): Subject {
  const marks = ["0", "2", "1"].slice(0, texts.length);
  const textOf = (value: string): string => texts[Math.max(0, marks.indexOf(value))];
  const markOf = (text: string | undefined): string => marks[texts.indexOf(text ?? "")] ?? none;
  return {
    kind: "limit",
    values: [none, ...marks.slice(1)],
    parameter,
    filesOf: (value) => ({ config: value === none ? "" : `${parameter} ${textOf(value)}\n` }),
    valueIn: ({ config }) => markOf(new RegExp(`^${parameter} (.*)`, "m").exec(config)?.[1]),
    inEffect: (users) => markOf(users.parameters.get(parameter)).replace("0", none),
    set: (users, value) => users.configure(new Map([[parameter, textOf(value)]])),
  };
}

function rulesOf(value: string): string[] {
  const passwords = letters.filter((letter) => value.includes(letter)).map((one) => `>${one}`);
  const commands = value.includes("*") ? ["+get", "+del"] : ["+get"];
  return [value.includes("!") ? "off" : "on", ...passwords, "~key", ...commands];
}

function userIn(text: string): string {
  const words = /^user app (.*)/m.exec(text)?.[1].split(" ");
  if (words === undefined) return none;
  const state = words.includes("on") ? "" : "!";
  const permissions = words.includes("+del") ? "*" : words.includes("+get") ? "" : "_";
  return passwordsIn(words) + state + permissions;
}

/** @param place - The file that has the user's line. */
export function user(place: keyof Files): Subject {
  return {
    kind: "user",
    values: [none, "a", "b", "ab", "a!", "a*"],
    filesOf: (value) => ({
      config: "",
      [place]: value === none ? "" : `user app ${rulesOf(value).join(" ")}\n`,
    }),
    valueIn: (files) => userIn(files[place] ?? ""),
    inEffect: (users) => {
      const found = users.get("app");
      if (found === undefined) return none;
      const listed = userIn(`user app ${found}`);
      return found.enabled ? listed.replace(/[a-z]*/, loginsOf(users, "app")) : listed;
    },
    set: (users, value) =>
      value === none ? users.delete(["app"]) : users.set("app", ["reset", ...rulesOf(value)]),
  };
}
