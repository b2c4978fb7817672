/**
 * Lets Stryker put all mutants of some modules into their code, each behind a switch.
 * @module
 */
import { readFileSync } from "node:fs";
import { pathToFileURL } from "node:url";

interface Mutant {
  /** The value of the switch. */
  readonly id: string;
  /** `file:line:column original => replacement`. */
  readonly text: string;
}

interface StrykerMutant {
  readonly id: string;
  readonly fileName: string;
  readonly status?: string;
  readonly replacement: string;
  /** Counted from 0. */
  readonly location: Record<"start" | "end", { line: number; column: number }>;
}

interface SyntaxNode {
  readonly type: string;
  readonly expression?: SyntaxNode;
  readonly callee?: { readonly type: string; readonly name?: string };
}

const stryker = "../../.stryker/node_modules/@stryker-mutator/instrumenter/dist/src";

/** Stryker's own rule omits awaited calls, and calls whose arguments have other mutants. */
const callRemover = {
  name: "CallStatement",
  *mutate({ node }: { node: SyntaxNode }) {
    if (node.type !== "ExpressionStatement" || node.expression?.callee?.type === "Super") return;
    if (/Call|Await/.test(node.expression?.type ?? "")) yield { type: "EmptyStatement" };
  },
};

/** No input can violate an assertion, so a weaker one would always survive. */
const assertions = {
  shouldIgnore: ({ node }: { node: SyntaxNode }) =>
    node.expression?.callee?.name === "assert" ? "an assertion" : undefined,
};

const brief = (code: string): string => code.replace(/\s+/g, " ").slice(0, 90);

function describe({ id, fileName, location, replacement }: StrykerMutant): Mutant {
  const { start, end } = location;
  const lines = readFileSync(fileName, "utf8").split("\n");
  const covered = [...lines.slice(start.line, end.line), lines[end.line].slice(0, end.column)];
  const original = covered.join("\n").slice(start.column);
  const place = `${fileName}:${start.line + 1}:${start.column + 1}`;
  return { id, text: `${place} ${brief(original)} => ${brief(replacement)}` };
}

/** @returns the mutants, and the new code by the URL of its module. */
export async function instrument(paths: readonly string[]) {
  const { Instrumenter } = await import(`${stryker}/index.js`);
  const { allMutators } = await import(`${stryker}/mutators/index.js`);
  allMutators.push(callRemover);
  const silent = { debug() {}, info() {}, warn() {}, isDebugEnabled: () => false };
  const files = paths.map((name) => ({ name, content: readFileSync(name, "utf8"), mutate: true }));
  const excludedMutations = ["StringLiteral", "CallExpression"];
  const options = { plugins: null, excludedMutations, ignorers: [assertions] };
  const instrumenter = new Instrumenter(silent);
  const result: { files: typeof files; mutants: StrykerMutant[] } = await instrumenter.instrument(
    files,
    options,
  );
  const modules = result.files.map(({ name, content }) => [pathToFileURL(name).href, content]);
  return {
    sources: Object.fromEntries(modules) as Record<string, string>,
    mutants: result.mutants.filter(({ status }) => status !== "Ignored").map(describe),
  };
}
