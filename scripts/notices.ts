/**
 * Collects the license notices of npm packages. Hazard: the bundler strips comments, and some
 * packages state their copyright, or that of code that they have borrowed, nowhere else.
 * @module
 */
import { globSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** The license and notice files at the top of a package or module. */
export function licenseTexts(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true })
    .filter((file) => file.isFile() && /^(licen[cs]e|notice|copying|patents)/i.test(file.name))
    .map((file) => readFileSync(join(folder, file.name), "utf8"));
}

/** For a package without any notice: the license section of its README, or else its author. */
export function attributionOf(folder: string): string {
  const read = (name: string): string => readFileSync(join(folder, name), "utf8");
  const readme = globSync("README.md", { cwd: folder }).map(read).join();
  const section = /^Copyright .*\s+Permission is hereby[\s\S]*?IN THE\s+SOFTWARE\./m.exec(readme);
  const { author = "its contributors" } = JSON.parse(read("package.json"));
  return section?.[0] ?? `By ${author.name ?? author}, under the standard text of that license.`;
}

const comment = /^\s*\/\*[\s\S]*?\*\/|(?:^\/\/.*\r?\n)+/gm;
const copyright = /copyright (\(c\)|©|\d{4})|\(c\) \d{4}|@license/i;

/** The license files of a package, and the distinct copyright comments in its code. */
export function noticesOf(folder: string): string[] {
  const comments = globSync("**/*.{js,cjs,mjs}", { cwd: folder, exclude: ["node_modules"] })
    .sort()
    .flatMap((name) => readFileSync(join(folder, name), "utf8").match(comment) ?? [])
    .filter((text) => copyright.test(text))
    .map((text) => text.replace(/^[ \t]*(\/\/|\/\*+!?|\*(?!\/)) ?|\*+\/$/gm, "").trim());
  return [...licenseTexts(folder), ...new Set(comments)];
}
