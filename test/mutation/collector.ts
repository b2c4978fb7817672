/**
 * Stands in for the module `vitest`, and collects the tests as functions that can run many times.
 * It has only what the tests of `src/control` use.
 * @module
 */
export { expect, vi } from "vitest";

type Body = (...values: unknown[]) => unknown;

export const tests: { readonly name: string; run(): Promise<void> }[] = [];
let scope = { name: "", hooks: [] as Body[] };

export function beginFile(name: string): void {
  scope = { name, hooks: [] };
}

function withEach(define: (name: string, body: Body) => void) {
  const each = (cases: readonly unknown[]) => (name: string, body: Body) => {
    for (const one of cases) define(name, () => body(...[one].flat()));
  };
  return Object.assign(define, { each });
}

export const beforeEach = (hook: Body): void => void scope.hooks.push(hook);

export const describe = withEach((name, body) => {
  const outer = scope;
  scope = { name: `${outer.name} > ${name}`, hooks: [...outer.hooks] };
  body();
  scope = outer;
});

export const test = withEach((name, body) => {
  const { hooks } = scope;
  const run = async (): Promise<void> => {
    for (const step of [...hooks, body]) await step();
  };
  tests.push({ name: `${scope.name} > ${name}`, run });
});
