/**
 * Builds the web console: one script, one style sheet, a page, an icon and the guides.
 * `console.ts FOLDER` writes them. A node serves those in the folder `web` of its bundle.
 * @module
 */
import { copyFileSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { noticesOf } from "./notices.ts";

const sources = join(import.meta.dirname, "../console");

/** The packages that only the console contains. */
export const consolePackages = ["preact", "@connectrpc/connect-web"];

export async function buildConsole(folder: string): Promise<void> {
  const { build } = await import("rolldown");
  const notices = [...consolePackages, "@connectrpc/connect", "@bufbuild/protobuf"].flatMap(
    (name) => noticesOf(join(sources, "../node_modules", name)),
  );
  const text = [...new Set(notices)].join("\n\n");
  const postBanner = `/* Contains Preact, Connect and Protobuf-ES.\n\n${text}\n*/`;
  await build({
    input: join(sources, "main.tsx"),
    platform: "browser",
    tsconfig: join(sources, "tsconfig.json"),
    // A missing package causes only a warning.
    onLog: (level, log, report) => report(level === "warn" ? "error" : level, log),
    output: { file: join(folder, "console.js"), format: "esm", minify: true, postBanner },
  });
  const styles = ["ui/tokens.css", "ui/*.css", "shell/*.css", "pages/**/*.css"].flatMap((pattern) =>
    globSync(pattern, { cwd: sources }).sort(),
  );
  const texts = [...new Set(styles)].map((name) => readFileSync(join(sources, name), "utf8"));
  writeFileSync(join(folder, "console.css"), texts.join("\n"));
  for (const name of ["index.html", "icon.svg"])
    copyFileSync(join(sources, name), join(folder, name));
  const { renderGuides } = await import("./guides.ts");
  writeFileSync(join(folder, "guides.json"), JSON.stringify(renderGuides()));
}

if (import.meta.main) await buildConsole(process.argv[2]);
